#!/usr/bin/env bash
# Unpacks Debian's Python for 64-bit ARM into the folder $1, with a virtual environment that has this
# checkout and the ARM wheels of the lock file. `$1/venv/bin/python ARGUMENTS` then runs it under
# QEMU. This needs Debian with its package qemu-user, and uv (or UV). It changes nothing outside the
# folder: neither the machine's architectures, nor the kernel's formats of programs.
set -euo pipefail
folder="$(realpath -m "$1")"
uv="${UV:-uv}"
cd "$(dirname "$0")/../.."
export UV_SYSTEM_CERTS=true

# apt-get with the machine's sources, on a system for ARM that has nothing installed.
arm_apt() {
    apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User=root \
        -o Dir::State="$folder/apt" -o Dir::State::status=/dev/null -o Dir::Cache="$folder/apt" \
        -o Debug::NoLocking=true "$@"
}

if [ ! -d "$folder/root" ]; then
    rm -rf "$folder/apt" "$folder/unpacked"
    mkdir -p "$folder"/apt/{lists,archives}/partial
    arm_apt update
    arm_apt install --yes --download-only --no-install-recommends python3 libstdc++6
    for package in "$folder"/apt/archives/*.deb; do dpkg-deb --extract "$package" "$folder/unpacked"; done
    # QEMU looks for each path in this folder first, so it must contain nothing but programs.
    find "$folder/unpacked" -mindepth 1 -maxdepth 1 ! -name usr ! -name lib -exec rm -r {} +
    [ -e "$folder/unpacked/lib" ] || ln -s usr/lib "$folder/unpacked/lib"
    mv "$folder/unpacked" "$folder/root"
    rm -rf "$folder/apt"
fi

python="$(readlink "$folder/root/usr/bin/python3")"
libraries="$folder/venv/lib/$python/site-packages"
rm -rf "$folder/venv"
mkdir -p "$folder/venv/bin" "$libraries"
echo "home = $folder/root/usr/bin" >"$folder/venv/pyvenv.cfg"

# The kernel cannot start a program for ARM. So Python takes this script for its own program (-0),
# and starts its child processes with it. The processor is that of a Raspberry Pi 4.
cat >"$folder/venv/bin/python" <<END
#!/bin/sh
exec qemu-aarch64 -cpu cortex-a72 -L "$folder/root" -0 "$folder/venv/bin/python" \\
    "$folder/root/usr/bin/$python" "\$@"
END
chmod +x "$folder/venv/bin/python"

"$uv" export --quiet --frozen --all-extras --no-emit-project --no-hashes -o "$folder/versions.txt"
"$uv" pip install --quiet --python-platform aarch64-manylinux_2_36 --python-version "${python#python}" \
    --target "$libraries" --compile-bytecode -c "$folder/versions.txt" \
    --editable '.[fast,kiosk,suite]' hypothesis pytest-timeout pytest-xdist
