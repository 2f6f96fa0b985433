# What deploy/release.sh takes beside the image: the archive, the Debian package of the same files, and the list of what is in them. The
# programs are tried first, arm64 under qemu.
#
# These stages continue deploy/Dockerfile. Writing their files to a folder needs buildah or BuildKit:
#
#   cat deploy/Dockerfile deploy/package.Dockerfile | DOCKER_BUILDKIT=1 docker build -f - --output build/dist .
FROM build AS package
RUN deploy/deps.sh install package
# Death tests start themselves again, which qemu cannot.
RUN cmake -DSKEIN_TESTS=ON -DSKEIN_BENCH=OFF build/release && cmake --build build/release --target mqtt_test routing_test session_test \
 && GTEST_FILTER='-*DeathTest.*' ctest --test-dir build/release --output-on-failure --no-tests=error -R '^(mqtt|routing|session)_test$' \
 && deploy/image_try.sh /out
ARG SOURCE_DATE_EPOCH
RUN version=$(sed -n 's/^CMAKE_PROJECT_VERSION:.*=//p' build/release/CMakeCache.txt) \
 && architecture=$({ dpkg --print-foreign-architectures; dpkg --print-architecture; } | head -n 1) \
 && name=skeinmq-$version-linux-$architecture \
 && deploy/archive.sh /out "/archive/$name" \
 && cmake -DSKEIN_PACKAGE_ARCHIVE="/archive/$name" build/release \
 && cpack --config build/release/CPackConfig.cmake -B /package \
 && tar -C /archive --sort=name --owner=0 --group=0 --numeric-owner --mtime="@${SOURCE_DATE_EPOCH:-$(date +%s)}" \
      -I 'gzip -n' -cf "/package/$name.tar.gz" "$name"

FROM scratch AS files
COPY --from=package /package/*.deb /package/*.tar.gz /out/usr/share/doc/skeinmq/sbom.spdx.json /
