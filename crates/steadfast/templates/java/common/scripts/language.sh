# shellcheck shell=bash
# How ./run compiles and starts Java.

check_runtime() {
    javac --release 17 -version >/dev/null 2>&1 || fail "this project needs a JDK 17 or newer: see https://adoptium.net"
    command -v mvn >/dev/null || fail "this project needs Maven: see https://maven.apache.org"
}

install_and_compile() {
    if [[ -e target/.built && -z $(find pom.xml src -newer target/.built) ]]; then return; fi
    echo "Compiling. The first time, Maven downloads the packages ..."
    supervise mvn --batch-mode --quiet compile dependency:build-classpath -Dmdep.outputFile=target/classpath ||
        fail "Maven has failed"
    touch target/.built
}

exec_java() { exec java -XX:TieredStopAtLevel=1 -cp "target/classes:$(<target/classpath)" "$1"; }
exec_worker() { exec_java hello.RunWorker; }
exec_starter() { exec_java hello.Start; }
exec_test() { exec mvn --batch-mode --no-transfer-progress test; }
test_starts_server() { false; }
