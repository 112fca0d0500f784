"""Memory for ring buffers, which are written from their start to their end."""

import math
import mmap
from typing import TypeVar

import numpy as np
import numpy.typing as npt

_Item = TypeVar("_Item", bound=np.generic)


def ring_of_zeros(shape: tuple[int, ...], dtype: np.dtype[_Item]) -> npt.NDArray[_Item]:
    """Return an array of zeros whose memory the system provides in small parts, as it is written.

    For large arrays, NumPy asks Linux for pages of 2 MiB. The first write to such a page can take 5
    ms in a virtual machine, and all payments of that moment would wait for it.

    >>> ring_of_zeros((2, 3), np.dtype(np.uint8)).tolist()
    [[0, 0, 0], [0, 0, 0]]
    """
    memory = mmap.mmap(-1, math.prod(shape) * dtype.itemsize, access=mmap.ACCESS_COPY)
    return np.frombuffer(memory, dtype).reshape(shape)
