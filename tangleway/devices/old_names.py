"""Earlier names, which programs may still import from the package."""

from tangleway.devices.device_link import DeviceMessage

Message = DeviceMessage
