# From the project's folder: docker build -f deployment/Dockerfile -t tangleway .

FROM python:3.12-slim
COPY . /source
# The packages of uv.lock, which `make audit` checks, each verified by its hash.
# The image's user cannot write bytecode, and Python's image has none for the standard library.
# Without it, each start and each health check would compile all modules again.
RUN pip install --no-cache-dir "uv>=0.9" \
    && UV_PROJECT_ENVIRONMENT=/opt/tangleway uv sync --project /source --frozen --no-cache --no-dev \
        --no-editable --compile-bytecode --extra fast --extra kiosk --extra modbus \
        --extra notify --extra postgres \
    && python -m compileall -q -x '/(tests?|site-packages)/' \
        "$(python -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')" \
    && pip uninstall --yes uv && rm -r /source
ENV PATH=/opt/tangleway/bin:$PATH
# The group dialout may open the serial ports that the container is given.
RUN useradd --create-home --groups dialout tangleway && install -d -o tangleway /data
USER tangleway
VOLUME /data
ENTRYPOINT ["tangleway"]
