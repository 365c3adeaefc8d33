# A server. docs/operating/servers.md in the package shows how to build and run it.
ARG BASE=docker.io/library/node:26-slim
FROM $BASE
# The address of a packed tarball. There is no default, because dynamesh has no release on npm.
ARG PACKAGE
WORKDIR /opt/dynamesh
RUN npm install --allow-remote=all --no-audit --no-fund "${PACKAGE:?give --build-arg PACKAGE=the address of a tarball}" && mkdir /data && chown node:node /data
ENV NODE_ENV=production PATH=/opt/dynamesh/node_modules/.bin:$PATH
USER node
# The default data folder is below this one, so `dynamesh status` in the container needs no flag.
# Mount a volume here. None is declared, since an anonymous one would hide that it was forgotten.
WORKDIR /data
EXPOSE 4301 4302
HEALTHCHECK --start-period=5m CMD ["node", "-e", "fetch('http://127.0.0.1:4303/health').then(({ ok }) => process.exit(ok ? 0 : 1))"]
ENTRYPOINT ["dynamesh", "start", "--host", "0.0.0.0", "--metrics-port", "4303"]
