# Builds and tests Tangleway from its sources. This needs a 64-bit python3 (3.11 or newer), git and
# make; everything else is installed in this folder: uv in .uv/ (if the machine has none), and the
# packages in .venv/.

PYTHON ?= python3
UV := $(or $(shell command -v uv 2>/dev/null),.uv/bin/uv)
BIN := .venv/bin
SETUP := .venv/set-up
SOURCES := tangleway scenarios vehicle_agent charger_agent parking_agent ledger_core tests

# uv uses the Python named above and never downloads one, writes only to this folder, and accepts
# the certificates that the machine accepts, as pip does (company networks have their own).
export UV_PYTHON ?= $(PYTHON)
export UV_PYTHON_DOWNLOADS ?= never
export UV_PROJECT_ENVIRONMENT := .venv
ifneq ($(wildcard /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt),)
export UV_SYSTEM_CERTS ?= true
endif
unexport VIRTUAL_ENV PYTHONPATH PYTHONHOME
# Tests start hundreds of processes; without bytecode, each takes a third longer to start.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.PHONY: help setup demo test test-changed check architecture second-tier plain timed slow long search \
	wheel extras installed unlocked lowest windows arm lint manual pictures rates format translations audit clean python

help:  ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "make %-12s %s\n", $$1, $$2}' Makefile

setup: $(SETUP)  ## set everything up in .venv

# The demo needs a fifth of what the tests need. `--inexact` keeps all that is installed already.
demo: | python $(filter .uv/bin/uv,$(UV))  ## run the demo: cars charge, park and pay tolls
	@test -x $(BIN)/tangleway || echo "Installing what the demo needs into .venv ..."
	@$(UV) sync --frozen --no-dev --inexact
	@echo "Starting the demo ..."
	@$(BIN)/tangleway demo

# Workers take whole files, in the order of tests/costs.py.
BY_FILE := --dist loadfile --no-loadscope-reorder

# tests/tiers.py says which test is of which tier.
test: $(SETUP)  ## run the quick tests: every package, and one whole sale of each service
	@$(BIN)/pytest -n 2 $(BY_FILE) --tier first

# `make test-changed SINCE=main` also counts what was committed since that revision.
SINCE ?= HEAD

test-changed: MINUTES = 5
test-changed: $(SETUP)  ## run the tests that belong to the changed files, for about MINUTES
	@$(BIN)/python -m tests.changed $(SINCE) $(MINUTES) $(BY_FILE)

check: lint architecture manual test second-tier plain  ## run the linters and both tiers of tests

architecture: $(SETUP)
	@$(BIN)/pytest -n 2 tests/architecture

# Runs pytest ($1) with options ($2), and with more for its workers ($3). If only tests in real time
# have failed, the machine may have been too busy: they are named, and repeated alone.
REPEATED := .venv/repeated-tests
define test_and_repeat
rm -f $(REPEATED); $1 $3 $(BY_FILE) --repeat-list=$(REPEATED) $2 || \
	{ test -s $(REPEATED) && sed 's/^/REPEATED /' $(REPEATED) && $1 --last-failed $2; }
endef

# More processes than cores, because many tests wait. After a failure, it leaves out the tests that
# have passed, unless the source has changed; a complete `.ci/run` starts from the beginning.
# Without compiled engines, each node of a test would begin to compile them, and be stopped midway.
second-tier: $(SETUP)
	@$(BIN)/python -m ledger_core.engines.compiled_code || true
	@$(call test_and_repeat,$(BIN)/pytest,--tier second --ignore tests/architecture,\
		-n 5 --save-costs=.venv/costs.txt --resume=.venv/second-tier-passed)

FLOOD_S ?= 20

# Most of their slow cases need Wine; all run in `make windows`.
WINDOWS_TESTS := tests/windows tests/integration/buyers/test_other_systems.py

# They need QEMU, and run in `make arm`.
ARM_TESTS := tests/arm

# No other test may run beside them. They time a node under a flood, or measure receipts of charges
# at 600 times real time, which get longer on a busy machine.
TIMED_TESTS := tests/integration/benchmarks/test_fairness_benchmark.py \
	tests/integration/floods/test_flooded_finality.py tests/integration/accounting/test_sale_size.py

long:  ## before a release: slow tests, other Pythons and libraries, Wine, ARM; it resumes by itself
	@.ci/run release

timed: $(SETUP)  ## run the slow tests that need a quiet machine
	@FLOOD_S=$(FLOOD_S) $(BIN)/pytest -m slow $(TIMED_TESTS)

slow: $(SETUP)  ## run the other slow tests; after an interruption, continue where they stopped
	@HYPOTHESIS_PROFILE=ci FLOOD_S=$(FLOOD_S) $(BIN)/pytest -n 4 --maxschedchunk 1 -m slow \
		$(addprefix --ignore=,$(TIMED_TESTS) $(WINDOWS_TESTS) $(ARM_TESTS)) --resume=.venv/long-passed

MINUTES ?= 30

search: $(SETUP)  ## give each generator fresh seeds for its share of MINUTES
	@$(BIN)/python -m tests.search --minutes $(MINUTES)

# The ledger without the compiled engines, in a temporary environment without the extra `fast`.
PLAIN_TESTS := tests/unit/ledger_core \
	$(addprefix tests/unit/tangleway/node/,audit process server validator) \
	$(addprefix tests/integration/ledger/test_,engines.py validators.py)

# It may run beside the second tier, so it keeps its own lists of failed tests.
plain: REPEATED := .venv/repeated-plain-tests
plain: $(SETUP)
	@$(call test_and_repeat,$(UV) run --isolated --frozen pytest,\
		-o cache_dir=.venv/plain-cache -r fE $(PLAIN_TESTS),-n 2)

# A run beside the second tier must not overwrite its list of failed tests.
NO_CACHE := -p no:cacheprovider

# Tests what users get: `make installed OTHER_PYTHON=python3.14`. The wheel and the quick tests each
# get a temporary environment.
OTHER_PYTHON ?= $(PYTHON)

wheel: | python $(filter .uv/bin/uv,$(UV))  ## try the README's commands from a wheel on OTHER_PYTHON
	@rm -rf build/wheel build/image && $(OTHER_PYTHON) tests/installed/image_files.py build/image
	@$(UV) build --quiet --wheel --out-dir build/wheel build/image
	@$(OTHER_PYTHON) tests/installed/readme.py build/wheel/*.whl $(README_OPTIONS)

extras: $(SETUP)  ## install the wheel with all extras, without the lock file, and try each
	@rm -rf build/extras && $(UV) build --quiet --wheel --out-dir build/extras
	@$(BIN)/python -m tests.installed.extras build/extras/*.whl

# The tests of the extras that the quick tests leave out.
EXTRAS_TESTS := tests/modbus tests/bank_cards tests/unit/ledger_core tests/unit/tangleway/kiosk \
	tests/unit/tangleway/records tests/conformance/test_stores.py \
	tests/integration/ledger/test_postgres.py

UNLOCKED := .venv/unlocked

unlocked: $(SETUP)  ## run the quick tests and those of the extras on the newest allowed libraries
	@$(UV) venv --quiet --clear $(UNLOCKED)
	@$(UV) pip install --quiet --python $(UNLOCKED) --compile-bytecode --all-extras \
		-r pyproject.toml --group dev -e .
	@$(UNLOCKED)/bin/pytest -n 2 $(BY_FILE) $(NO_CACHE) --tier first
	@$(UNLOCKED)/bin/pytest -n 4 $(BY_FILE) $(NO_CACHE) --tier second $(EXTRAS_TESTS)

installed: README_OPTIONS := --examples
installed: wheel  ## also try all examples and the quick tests on OTHER_PYTHON
	@$(UV) run --quiet --isolated --frozen --extra fast --python $(OTHER_PYTHON) \
		pytest -n 2 $(BY_FILE) $(NO_CACHE) --tier first

# Tests the lower bounds in pyproject.toml, which are meant for the oldest supported Python.
LOWEST_PYTHON ?= 3.11

lowest: | python $(filter .uv/bin/uv,$(UV))  ## try the wheel with the lowest allowed dependencies
	@rm -rf build/wheel && $(UV) build --quiet --wheel --out-dir build/wheel
	@$(UV) run --quiet --no-project --isolated --python $(LOWEST_PYTHON) \
		python tests/installed/readme.py build/wheel/*.whl --lowest=$(abspath $(UV))

# This needs micromamba, and Debian's packages wine, wine64 and binutils-mingw-w64-x86-64.
windows: $(SETUP)  ## compare scripts under Wine with those on Linux
	@UV=$(abspath $(UV)) tests/windows/set_up.sh .venv/windows
	@WINDOWS_PYTHON="'$(CURDIR)/.venv/windows/python'" $(BIN)/pytest $(NO_CACHE) -m slow $(WINDOWS_TESTS)

# This needs Debian, and its package qemu-user. `make arm ONLY=engines` chooses tests by their names.
arm: $(SETUP)  ## check the engines, a simulation and a site on an emulated 64-bit ARM processor
	@UV=$(abspath $(UV)) tests/arm/set_up.sh .venv/arm
	@ARM_PYTHON="$(CURDIR)/.venv/arm/venv/bin/python" $(BIN)/pytest $(NO_CACHE) -m slow \
		-k '$(ONLY)' --durations=3 $(ARM_TESTS)

# The first of the seeds that are played: `make rates SEED=9000` tries other days.
SEED ?= 10000

rates: $(SETUP)  ## measure how often ordinary days, nights, sites and studies work (an hour)
	-$(BIN)/python -m tests.ordinary.days $(SEED) 200
	-$(BIN)/python -m tests.ordinary.nights $(SEED) 60
	-$(BIN)/python -m tests.ordinary.sites $(SEED) 200
	-$(BIN)/python -m tests.ordinary.restores $(SEED) 60
	-$(BIN)/python -m tests.ordinary.studies $(SEED) 500
	-$(BIN)/python -m tests.ordinary.districts $(SEED) 100
	-$(BIN)/python -m tests.ordinary.tariffs $(SEED) 1000
	-$(BIN)/python -m tests.ordinary.tariffs $(SEED) 30 --visits
	-$(BIN)/python -m tests.ordinary.buildings $(SEED) 200
	-$(BIN)/python -m tests.ordinary.silence sites $(SEED) 100
	-$(BIN)/python -m tests.ordinary.silence buildings $(SEED) 100
	-$(BIN)/python -m tests.ordinary.silence nights $(SEED) 20
	-$(BIN)/python -m tests.ordinary.silence parking $(SEED) 50
	-$(BIN)/python -m tests.ordinary.solar $(SEED) 45
	-$(BIN)/python -m tests.ordinary.solar $(SEED) 45 --studies

lint: $(SETUP)  ## check style, types and import rules
	$(BIN)/ruff check
	$(BIN)/ruff format --check
	$(BIN)/mypy
	$(BIN)/lint-imports

# MkDocs runs in a temporary environment, so that nothing else has to install it.
manual: | python $(filter .uv/bin/uv,$(UV))  ## build the manual as a web site, and check its links
	@NO_MKDOCS_2_WARNING=1 $(UV) run --isolated --frozen --only-group manual mkdocs build
	@echo "To read it with its search: $(PYTHON) -m http.server -b 127.0.0.1 -d build/manual"

pictures: $(SETUP)  ## draw the manual's pictures from real runs (needs chromium)
	PATH="$(CURDIR)/$(BIN):$$PATH" $(BIN)/python -m docs.pictures

translations: $(SETUP)  ## add new texts of the kiosk's pages to its catalogues
	$(BIN)/python -m tests.support.kiosk.catalogues

format: $(SETUP)  ## sort imports and format the code
	$(BIN)/ruff check --fix
	$(BIN)/ruff format

# No release of ecdsa fixes this one; it concerns signing, and here ecdsa only verifies.
audit: $(SETUP)  ## ask osv.dev for known vulnerabilities of all packages (needs a recent uv)
	@$(UV) audit --frozen --ignore-until-fixed CVE-2024-23342

clean:  ## remove everything that was set up or cached here
	rm -rf tests/foreign/node_modules
	rm -rf .venv .uv build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache
	find $(SOURCES) -name __pycache__ -type d -prune -exec rm -rf {} +

# The stamp file is newer than both files exactly when .venv contains what they require.
$(SETUP): pyproject.toml uv.lock | python $(filter .uv/bin/uv,$(UV))
	@echo "Setting up .venv (about a minute, only when pyproject.toml or uv.lock changed) ..."
	@$(UV) sync --frozen --extra fast --compile-bytecode
	@touch $@

.uv/bin/uv: | python
	@echo "Getting uv into .uv ..."
	@$(PYTHON) -m venv .uv || { rm -rf .uv; \
		echo "$(PYTHON) can not make virtual environments: install its venv package" \
			"(Debian: apt-get install python3-venv)." >&2; exit 1; }
	@.uv/bin/python -m pip install --quiet --disable-pip-version-check "uv>=0.9" || \
		{ rm -rf .uv; exit 1; }

python:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || { \
		echo "Tangleway needs Python 3.11 or newer; '$(PYTHON)' is" \
			"$$($(PYTHON) --version 2>/dev/null || echo missing). Name another one:" \
			"make PYTHON=python3.12 $(MAKECMDGOALS)" >&2; exit 1; }
	@test -n "$(ALLOW_32_BIT)" || $(PYTHON) -c 'import sys; sys.exit(sys.maxsize < 2**32)' || { \
		echo "Tangleway needs a 64-bit system, such as Raspberry Pi OS (64-bit); '$(PYTHON)' has" \
			"32 bits, for which many packages must be compiled. To try that anyway:" \
			"make ALLOW_32_BIT=1 $(MAKECMDGOALS)" >&2; exit 1; }
