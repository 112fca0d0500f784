"""Earlier names, which programs may still import from the package."""

from tangleway.extras.channels.data_seller import DataSeller

DataTrade = DataSeller
