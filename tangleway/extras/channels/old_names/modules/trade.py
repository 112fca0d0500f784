"""The old name of `tangleway.extras.channels.data_seller`."""

import sys

from tangleway.extras.channels import data_seller

vars(data_seller).update(DataTrade=data_seller.DataSeller)
sys.modules[__name__] = data_seller
