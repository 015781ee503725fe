# In the root of a clone: docker build --file deploy/Dockerfile --tag quorumlog:0.6.0 .
FROM node:26-trixie-slim AS build
WORKDIR /source
COPY . .
# The image has no git. --version shows this commit.
ARG SOURCE_COMMIT
RUN npm ci && npm pack

FROM node:26-trixie-slim
COPY --from=build /source/quorumlog-*.tgz /tmp/
RUN npm install --global /tmp/quorumlog-*.tgz \
  && rm -rf /tmp/quorumlog-*.tgz /root/.npm \
  && install --directory --owner 1000 --group 1000 /var/lib/quorumlog
USER 1000:1000
WORKDIR /var/lib/quorumlog
ENTRYPOINT ["quorumlog"]
CMD ["--help"]
