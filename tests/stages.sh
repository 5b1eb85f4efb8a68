# shellcheck shell=bash
# The function stage_NAME runs a stage of stages.txt. tests/run calls it in a subshell, in the top directory.
compilers="$(config/scripts/build-jobs)" || exit 2

build() { # PRESET [TARGET ...]
  SYNOD_WERROR="${SYNOD_WERROR:-OFF}" config/scripts/build "$@" && return
  [ $? -ne 3 ] || suggest_container
  return 1
}

# Most cases wait for timeouts, so more of them run at a time than there are CPUs.
end_to_end() { # PRESET [OPTION of pytest ...]
  SYNOD_BIN="$PWD/build/$1/bin" /usr/bin/python3 -m pytest --quiet --numprocesses=$((4 * $(nproc))) --maxprocesses=16 "${@:2}"
}

# With a tenth of a CPU, the nodes of these cases would pause for over a second, and rightly disconnect their clients.
run_alone() { end_to_end "$1" --numprocesses=0 -m "alone${2:+ and $2}" tests/end_to_end; } # PRESET [MARKER]

# The soak test would exceed its time limit if its many recoveries shared the CPUs with the other cases.
run_with_soak_last() { # MARKERS
  local status=0
  end_to_end release -m "$1" tests/end_to_end || status=1
  end_to_end release -m "$1" tests/soak && return $status
}

# Runs a command that computes while the function CASES waits for real processes. Prints the command's output afterwards.
overlap() { # PRESET CASES COMMAND ...
  local log="build/$1/overlap.log" status=0
  # A background job would ignore Ctrl-C.
  (trap - INT && renice -n 5 -p $BASHPID >/dev/null; "${@:3}") >"$log" 2>&1 &
  local computing=$!
  "$2" || status=1
  tail --lines=+1 --follow --pid=$computing "$log"
  wait $computing && return $status
}

run_ctest() { ctest --preset "$1" --parallel "$(nproc)" "${@:2}"; } # PRESET [OPTION of ctest ...]

# Installs the packages of tests/DIRECTORY/package.json in build/DIRECTORY, and changes to that directory.
enter_npm_directory() { # DIRECTORY [DEBIAN_PACKAGE ...]
  config/scripts/install-toolchain --check node || return
  mkdir -p "build/$1" && echo "${*:2}" >"build/$1/packages.txt" && config/scripts/install-packages "build/$1/packages.txt" \
    && cp "tests/$1/package.json" "build/$1" && cd "build/$1" && npm install --no-audit --no-fund
}

default_cases() { end_to_end release -m main_use tests/soak tests/end_to_end; }

default_ctest() {
  build release unit-tests fixtures regression-sim global-nodes coroutines sql-sim && run_ctest release --label-exclude 'extended|installed|coverage-marks'
}

stage_default() {
  build release synod-{node,dev,ctl,bench,sim} counter scheduler submit hiredis-client orders-node sql-node && overlap release default_cases default_ctest
}

stage_lint() {
  local status=0
  (enter_npm_directory lint black mypy pyflakes3 shellcheck) && tests/lint/check || status=1
  prepare_sources separate && tests/tools/tidy --new build/separate && return $status
}

stage_manual() { tests/end_to_end/manual; }

stage_coverage-marks() { build release regression-sim unit-tests && run_ctest release --label-regex coverage-marks --verbose; }

extended_cases() { run_with_soak_last 'not main_use and not alone'; }

stage_extended() {
  build release && tests/tools/unpack-servers || return
  echo btrfs-progs ruby-redis xfsprogs >build/extended-packages.txt && config/scripts/install-packages build/extended-packages.txt || return
  local status=0
  overlap release extended_cases run_ctest release --label-regex extended --verbose || status=1
  run_alone release && return $status
}

stage_instructions() { build release synod-node calls-benchmark fuzz-script-costs && tests/tools/instructions && tests/tools/script-costs; }

stage_installed() { build release installed-files && ctest --preset release --tests-regex '^installed$' --verbose; }

stage_examples() { build release installed-files unit-tests regression-sim && tests/end_to_end/installed "$PWD" "$PWD/build/release" --extended; }

stage_rocksdb() {
  build release installed-files && echo librocksdb-dev >build/rocksdb-packages.txt && config/scripts/install-packages build/rocksdb-packages.txt \
    && tests/end_to_end/installed "$PWD" "$PWD/build/release" --on-disk
}

stage_package() {
  build release installed-files && rm -rf build/package && bash -ec "$(tests/tools/documented-commands config/manual/start/operating.md Installing)" \
    && tests/package/check build/package/*.deb
}

stage_kubernetes() { tests/kubernetes/run; }

stage_core() { build core && run_ctest core --exclude-regex model && end_to_end core --numprocesses=0 tests/end_to_end/core_test.py; }

stage_debian-13() { tests/package/check-source trixie; }

stage_debian-testing() { tests/package/check-source --only-fixtures testing; }

stage_containers() { tests/package/check-containers; }

stage_tarball() {
  build release installed-files && rm -rf build/tarball || return
  SYNOD_OPTIMIZE=ON bash -ec "$(tests/tools/documented-commands config/manual/start/operating.md 'Building the tarball')" || return
  tests/package/check-tarball build/tarball/*.tar.gz trixie || return
  cmake -B build/optimized -DSYNOD_TESTS=ON >/dev/null && cmake --build build/optimized --parallel "$compilers" --target fixtures \
    && build/optimized/bin/fixtures check tests/compatibility
}

stage_arm64() { tests/tools/unpack-arm64 && build arm64 fixtures unit-tests && run_ctest arm64; }

stage_upgrade() {
  local earlier programs=(orders-node sql-node synod-ctl) status=0
  earlier="$(tests/tools/build-latest-release "${programs[@]}")" && build release "${programs[@]}" || return
  tests/compatibility/check-stable-names "$earlier" || status=1
  SYNOD_BIN="$PWD/build/release/bin" tests/soak/upgrade "$earlier/build/release/bin" && return $status
}

build_asan() { build asan unit-tests synod-sim; }

stage_asan() {
  [ -z "$early_build" ] || tail --lines=+1 --follow --pid="$early_build" build/asan.log
  build_asan && run_ctest asan --exclude-regex 'fuzz|fixtures'
}

stage_asan-extended() {
  export UBSAN_OPTIONS=print_stacktrace=1 ASAN_OPTIONS=detect_stack_use_after_return=1
  build asan fixtures synod-{node,dev,ctl} hiredis-client sql-node groups-node fuzz-{client,http,link,member,script,store} || return
  local status=0
  run_ctest asan --tests-regex 'fuzz|fixtures' || status=1
  end_to_end asan --numprocesses="$(nproc)" -m 'sanitized and not alone' tests/end_to_end || status=1 # These cases keep a CPU busy.
  run_alone asan sanitized && return $status
}

# Builds the prerequisites for compiling any source: generated sources and the precompiled headers.
prepare_sources() { build "$1" {messages/CMakeFiles/synod_messages,tests/CMakeFiles/test_header}.dir/cmake_pch.hxx.pch; } # PRESET

stage_separate() {
  prepare_sources separate || return
  cd build/separate || return
  ninja -t commands synod-dev synod-node synod-ctl synod-bench synod-sim | grep -- ' -c ' | grep --invert-match -- -emit-pch | sed 's/$/ -fsyntax-only -Qunused-arguments/' | xargs --delimiter='\n' --max-args=1 --max-procs="$(nproc)" bash -c
}

stage_web-ui() {
  local source=$PWD
  build release synod-dev synod-node synod-ctl synod-sim find-mutants experiments && enter_npm_directory web_ui chromium firefox-esr || return
  export SYNOD_BIN="$source/build/release/bin"
  node "$source/tests/web_ui/all.mjs" && node "$source/tests/web_ui/picture.mjs"
}

stage_applications() {
  build release synod-node synod-ctl || return
  local status=0
  tests/applications/run || status=1
  tests/applications/documented || status=1
  tests/applications/move || status=1
  return $status
}

stage_queue-and-lock() {
  build release synod-node synod-ctl && tests/applications/run bullmq redlock redis-py-lock && tests/applications/documented --only-recipe
}

search_new_seeds() {
  local seed=$SRANDOM status=0
  echo "the seeds start at $seed"
  build/release/bin/synod-sim --seed=$seed --runs=200 || status=1
  build/release/bin/regression-sim --seed=$seed --scenario=all --runs=20 || status=1
  [ $status -eq 0 ] || echo "keep each bug as a scenario in tests/simulation/scenarios/"
  return $status
}

stage_simulation() {
  build release synod-sim regression-sim synod-node synod-ctl || return
  local number seed=$SRANDOM status=0
  for number in {1..10}; do part "seeds-$number" search_new_seeds || status=1; done
  part redis end_to_end release tests/end_to_end/differential_test.py --seed=$seed && return $status
}

stage_tidy() { prepare_sources asan && tests/tools/tidy build/asan; }

stage_tsan() {
  tests/tools/build-caf build/tsan-caf && build tsan unit-tests synod-node synod-dev synod-ctl sql-node groups-node && ctest --preset tsan \
    && end_to_end tsan --numprocesses=0 tests/end_to_end/threads_test.py # Each case keeps two CPUs busy.
}

# Each part first runs the checks without any edit, so a part has several source mutants.
# The hash of the inputs chooses the tenth, so a resumed search has the same parts. Another SYNOD_SINCE gives other parts.
stage_source-mutants() {
  local since all names first status=0
  since="${SYNOD_SINCE:-$(sed '/^#/d' tests/compatibility/latest-release.txt)}"
  # shellcheck disable=SC2154 # tests/run sets the record.
  all="$(tests/tools/source-mutants --list --since="$since" --tenth="$record")" && mapfile -t names <<<"$all" || return
  for ((first = 0; first < ${#names[@]}; first += 10)); do
    part "from-${names[first]}-$(cksum <<<"${names[*]:first:10}" | cut -d ' ' -f 1)" tests/tools/source-mutants "${names[@]:first:10}" || status=1
  done
  return $status
}

flaky_round() {
  local status=0
  run_with_soak_last 'not alone' || status=1
  run_alone release && return $status
}

stage_flaky() {
  local stage_pid=$BASHPID round rounds="${SYNOD_ROUNDS:-20}" status=0
  [[ "$rounds" =~ ^[1-9][0-9]*$ ]] || { echo "SYNOD_ROUNDS: found '$rounds', expected a positive number"; return 1; }
  build release && tests/tools/unpack-servers || return
  for _ in $(seq "$(nproc)"); do
    while kill -0 $stage_pid 2>/dev/null; do :; done & # Stops with this stage, even if the stage is killed.
  done
  for round in $(seq "$rounds"); do part "round-$round" flaky_round || status=1; done
  output_of_parts | grep -Eo '^(FAILED|ERROR) [^ ]+' | sort | uniq --count # How often each test has failed.
  return $status
}

stage_soak() { build release synod-node synod-ctl && tests/soak/run --minutes=60 --seed=$SRANDOM; }

stage_soak-embedded() { build release soak-node synod-ctl && tests/soak/run --embedded --minutes=60 --seed=$SRANDOM; }

install_test_packages() {
  config/scripts/install-packages config/scripts/debian-packages.txt config/scripts/debian-packages-tests.txt || { suggest_container; return 1; }
}

# Runs once, before the given stages.
prepare_stages() { # STAGE ...
  # Earlier stages often wait for timeouts and downloads. The longest build uses that time, if the memory suffices for two builds.
  early_build=
  if [[ " ${*:2} " == *" asan "* && "$(config/scripts/build-jobs $((2 * compilers)))" -eq $((2 * compilers)) ]]; then
    mkdir -p build
    (trap - INT && renice -n 19 -p $BASHPID >/dev/null && build_asan) >build/asan.log 2>&1 &
    early_build=$!
  fi
}
