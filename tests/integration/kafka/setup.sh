#!/usr/bin/env bash
# Fetches a Kafka broker from Maven Central into build/kafka, unless it is there. Prints nothing but errors.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
to=$here/../../../build/kafka
cmp -s "$here/pom.xml" "$to/pom.xml" && exit
rm -rf "$to"
MAVEN_OPTS="${MAVEN_OPTS-} -XX:TieredStopAtLevel=1" mvn -B -q -f "$here/pom.xml" -DoutputDirectory="$to" \
  org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies
cp "$here/pom.xml" "$to/"
