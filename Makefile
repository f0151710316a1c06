# Common commands. Everything works without make as well: see CONTRIBUTING.md.
.PHONY: all test test-all demo picture docs wheel bench format tidy dev asan tsan
.PHONY: each-file fuzz swarm sweeps clean

all:           # the program, at build/hemiola
	scripts/setup.sh && scripts/build.sh hemiola

test:          # the quick tier of the tests
	scripts/test.sh

test-all:      # all tests
	scripts/test.sh --all

demo:          # train knowledge-graph embeddings on WordNet
	scripts/demo.sh

picture: demo  # the pictures of the README and of the demo's report
	scripts/setup.sh --browser
	scripts/wheel.sh all
	build/env/all/bin/python bench/pytorch/picture.py docs/img/promise.svg
	build/env/all/bin/python scripts/screenshot.py runs/demo/latest docs/img/report.png

docs:          # the documentation site, in build/site
	scripts/docs.sh

bench:         # the short benchmarks, or ARGS="many_tables --runs 3"; as root, while idle
	scripts/setup.sh --dev && scripts/build.sh && scripts/wheel.sh all
	build/env/all/bin/python bench/run.py $(ARGS)

wheel:         # for other machines, in build/dist; in the environment of environment.yml
	rm -rf build/raw build/dist
	pip install -q auditwheel patchelf && pip wheel --no-deps --wheel-dir build/raw .
	scripts/bundle_wheel.sh build/raw/*.whl build/dist

format:
	git ls-files '*.h' '*.cc' | xargs clang-format-22 -i

tidy:          # style and types; clang-tidy checks only changed files unless FILES=--all
	python3 tests/tidy.py
	git ls-files '*.h' '*.cc' | xargs clang-format-22 --dry-run -Werror
	scripts/lint_python.sh
	scripts/clang_tidy.sh $(FILES)

dev asan:      # the C++ tests, with debug information or with ASan and UBSan
	cmake --preset $@ && cmake --build --preset $@ --target tests && ctest --test-dir build-$@ -j

each-file:     # the build joins sources into units, in which one could rely on another's includes
	cmake --preset release -B build-each-file -DCMAKE_UNITY_BUILD=OFF -DCMAKE_BUILD_TYPE=None
	cmake --build build-each-file

tsan:
	scripts/test.sh $$(grep -o 'build-tsan/[a-z_]*' tests/tiers.txt)

fuzz:
	scripts/fuzz.sh

SECONDS ?= 0
FIRST ?= $(or $(HEMIOLA_FIRST_SEED),1)
swarm:         # simulated jobs whose nodes fail; for SECONDS=600, or without end
	scripts/build.sh swarm_test
	build/swarm_test --gtest_filter='*whatever*' --for=$(SECONDS) --first=$(FIRST)

sweeps:        # the oracles of tables, with three times the seeds of test-all
	scripts/build.sh sweep_test placement_sweep_test table_survival_test
	build/sweep_test --gtest_brief=1 --seeds=5000
	build/placement_sweep_test --gtest_brief=1 --seeds=800
	build/table_survival_test --gtest_brief=1 --seeds=200 --gtest_filter='-*last_changes*'

clean:
	rm -rf build build-* bench-results
