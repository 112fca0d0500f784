"""Earlier names, which programs may still import from the package."""

from tangleway.extras.channels.bays import is_about_bays
from tangleway.extras.channels.data_seller import DataSeller

DataTrade = DataSeller
tells_of_bays = is_about_bays
