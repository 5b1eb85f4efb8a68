"""The README's two commands on systems that cannot build Synod, and Synod inside another CMake project.

Stubs take the place of the system's programs. tests/package/check-containers uses a real Podman."""

import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
pytestmark = pytest.mark.main_use


class System:
    """A checkout with only the scripts, on a system that has all packages, but no apt-get and no container engine."""

    def __init__(self, top):
        self.top, self.environment = top, {"PATH": str(top / "bin")}
        for name in "apps", "bin", "config", "config/scripts", "tests":
            (top / name).mkdir(parents=True)
        for pattern in (
            "apps/run",
            "config/scripts/build*",
            "config/scripts/install-*",
            "config/scripts/*.txt",
            "tests/run",
            "tests/stages.*",
        ):
            for file in ROOT.glob(pattern):
                shutil.copy(file, top / file.relative_to(ROOT))
        self.packages = top / "config/scripts/debian-packages.txt"
        tools = "bash c++ cat dirname env flock grep id mkdir mktemp nproc realpath rm sed sort true uname".split()
        for program in tools + re.findall(r" # (\w.*)", self.packages.read_text()):
            (top / "bin" / program).symlink_to(shutil.which(program))
        self.stub_cmake("true")
        self.stub("sudo", '"$@"')

    def stub(self, program, commands):
        path = self.top / "bin" / program
        path.unlink(missing_ok=True)
        path.write_text("#!/bin/sh\n" + commands)
        path.chmod(0o755)

    def stub_cmake(self, commands, version="4.4.0"):
        self.stub("cmake", '[ "$1" != --version ] || { echo cmake version %s; exit; }\n%s' % (version, commands))

    def add_engine(self, name):
        self.stub(name, '[ -f apps/run ] && echo "engine: %s $*"; true' % name)

    def run(self, script, *arguments):
        """Returns the exit status. Sets `output`, and `engine_calls` to the commands that ran in the checkout."""
        done = subprocess.run(
            [self.top / script, *arguments],
            env=self.environment,
            cwd="/",
            text=True,
            timeout=120,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        self.output, self.engine_calls = done.stdout, re.findall(r"^engine: (.*)", done.stdout, re.M)
        print(done.stdout)
        return done.returncode


@pytest.fixture
def system(scratch):
    return System(pathlib.Path(scratch) / "my checkout")


def ubuntu_22_04(system):
    system.stub("apt-get", '[ $1 = update ] || { echo "E: Unable to locate package libtomlplusplus-dev" >&2; exit 100; }')


def fedora(system):
    (system.top / "bin/ninja").unlink()
    system.packages.write_text(system.packages.read_text().replace("caf/all", "caf/absent"))


def macos(system):
    system.environment["OSTYPE"] = "darwin24"
    for program in "flock", "nproc", "realpath":
        (system.top / "bin" / program).unlink()


def other_caf(system):
    system.stub_cmake("false")


def old_toolchain(system):
    system.stub("c++", "echo /usr/lib/gcc/x86_64-linux-gnu/14/libgcc.a")
    system.stub_cmake("true", version="3.31.6")


each_system = pytest.mark.parametrize("imitate", [ubuntu_22_04, fedora, macos, other_caf, old_toolchain])


@each_system
@pytest.mark.parametrize("engine", ["podman", "docker"])
def test_apps_run_runs_the_documented_container_commands(system, imitate, engine):
    imitate(system)
    system.add_engine(engine)
    assert system.run("apps/run") == 0 and "runs in a container" in system.output
    documented = re.findall(r"^docker (.*)", (ROOT / "config/manual/operators/containers.md").read_text(), re.M)[:2]
    assert system.engine_calls == [engine + " " + command for command in documented]


@each_system
def test_without_an_engine_each_command_names_its_prerequisite(system, imitate):
    imitate(system)
    assert system.run("apps/run") == 1 and "install podman or docker" in system.output.splitlines()[-1]
    assert system.run("tests/run") == 1 and ".devcontainer" in system.output


def test_without_apt_get_apps_run_names_what_is_missing(system):
    (system.top / "build/release/bin").mkdir(parents=True)
    (system.top / "build/release/bin/synod-dev").symlink_to(shutil.which("true"))
    assert system.run("apps/run") == 0, "nothing is missing"
    fedora(system)
    assert system.run("apps/run") == 1 and re.findall(r"^  (\S+):", system.output, re.M) == ["ninja-build", "libcaf-dev"]


def test_an_old_toolchain_is_named_and_not_replaced_silently(system):
    old_toolchain(system)
    assert system.run("config/scripts/install-toolchain", "gcc") == 1 and "needs the program micromamba" in system.output
    system.stub("micromamba", "echo micromamba runs; false")
    assert system.run("apps/run") == 1 and "lacks gcc 16, cmake 4.4;" in system.output and "micromamba runs" not in system.output
    system.stub_cmake("true", version="4.10.0")
    assert system.run("config/scripts/install-toolchain", "--check", "cmake") == 0


def test_an_engine_that_does_not_run_is_reported_or_skipped(system):
    macos(system)
    system.stub("podman", "echo no machine runs >&2; false")
    assert system.run("apps/run") == 1 and "start podman" in system.output and "no machine runs" in system.output
    system.add_engine("docker")
    assert system.run("apps/run") == 0


def test_the_container_gets_all_options_except_paths_and_ports(system):
    macos(system)
    system.add_engine("podman")
    for options in "--nodes=5", "--log-json --nodes 5":
        assert system.run("apps/run", *options.split()) == 0
        assert system.engine_calls[1].endswith(
            "127.0.0.1:7100-7105:7100-7105 localhost/synod synod-dev --in-container " + options
        )
    for options in "--data-dir=x", "--data-dir x", "--config-file=x", "--resp-port=1", "--http-port=1", "--nodes=10", "--nodes":
        assert system.run("apps/run", *options.split()) == 2 and not system.engine_calls
    assert system.run("apps/run", "synod-node") == 1 and not system.engine_calls


def test_a_compile_error_starts_no_container(system):
    system.add_engine("podman")
    system.stub_cmake("[ $1 != --build ] || exit 3")
    assert system.run("apps/run") == 1 and "does not compile" in system.output and not system.engine_calls


def test_a_subproject_needs_no_lua_and_says_which_caf_it_needs(scratch):
    top = pathlib.Path(scratch)
    (top / "main.cpp").touch()
    (top / "CMakeLists.txt").write_text(
        f"""cmake_minimum_required(VERSION 4.4)
project(outer LANGUAGES CXX)
include(FetchContent)
FetchContent_Declare(synod SOURCE_DIR "{ROOT}")
FetchContent_MakeAvailable(synod)
add_executable(main main.cpp)
target_link_libraries(main synod::synod synod::gateway synod::simulation)
"""
    )

    def errors(*options):
        done = subprocess.run(["cmake", "-G", "Ninja", "-B", "build", *options], cwd=top, capture_output=True, text=True)
        return " ".join(done.stderr.split()) if done.returncode else None

    assert re.search("needs .* 0.17.6, but none is installed.* libcaf-dev", errors("-DCMAKE_IGNORE_PATH=/usr/include"))
    (top / "other/caf").mkdir(parents=True)
    for header in "all.hpp", "config.hpp":
        (top / "other/caf" / header).touch()
    assert re.search(
        "needs .* 0.17.6, but .* has another version", errors("-UCMAKE_IGNORE_PATH", f"-DCMAKE_INCLUDE_PATH={top}/other")
    )
    assert errors("-UCMAKE_INCLUDE_PATH") is None
    assert not re.findall(r"^[^/#=\n]*(?:lua|mpfr)", (top / "build/CMakeCache.txt").read_text(), re.I | re.M)
