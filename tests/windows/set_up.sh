#!/usr/bin/env bash
# Installs a Python for Windows in the folder $1, and Tangleway's wheel in a virtual environment of
# it. `$1/python ARGUMENTS` then runs that environment's Python under Wine; give it pipes, because it
# does not start if its output is a file. This needs micromamba, uv (or UV), and Debian's packages
# wine and binutils-mingw-w64-x86-64.
set -euo pipefail
folder="$(realpath -m "$1")"
uv="${UV:-uv}"
cd "$(dirname "$0")/../.."
export UV_SYSTEM_CERTS=true
mkdir -p "$folder"

[ -e "$folder/base/python.exe" ] ||
    micromamba create -q -y -p "$folder/base" --platform win-64 -c conda-forge python=3.11

# Wheels that are written in Rust call ProcessPrng, which Wine 8.0 has only under an older name.
printf 'LIBRARY bcryptprimitives\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n' >"$folder/prng.def"
x86_64-w64-mingw32-as -o "$folder/empty.o" </dev/null
x86_64-w64-mingw32-ld --shared -e 0 -o "$folder/base/bcryptprimitives.dll" "$folder"/{empty.o,prng.def}

# Python uses Microsoft's own C library, which comes with it, instead of Wine's.
cat >"$folder/wine" <<'END'
#!/usr/bin/env bash
here="$(dirname "$(realpath "$0")")"
export WINEPREFIX="$here/prefix" WINEDEBUG=-all WINEDLLOVERRIDES="mscoree,mshtml=;ucrtbase=n,b"
export WINEPATH="Z:$here/base;Z:$here/base/Library/bin"
unset DISPLAY WAYLAND_DISPLAY PYTHONPATH PYTHONDONTWRITEBYTECODE
exec wine "$@"
END
cat >"$folder/python" <<'END'
#!/usr/bin/env bash
here="$(dirname "$(realpath "$0")")"
exec "$here/wine" "$here/venv/Scripts/python.exe" "$@"
END
chmod +x "$folder"/{wine,python}

# In a virtual environment, python.exe is a launcher, so each process has another parent.
: | "$folder/wine" "$folder/base/python.exe" -m venv --clear --without-pip "Z:$folder/venv" 2>&1 | cat

rm -rf "$folder/wheel"
"$uv" build --quiet --wheel --out-dir "$folder/wheel"
"$uv" export --quiet --frozen --no-dev --no-emit-project --no-hashes -o "$folder/versions.txt"
"$uv" pip install --quiet --python-platform windows --python-version 3.11 \
    --target "$folder/venv/Lib/site-packages" -c "$folder/versions.txt" "$folder"/wheel/*.whl
