# A relay with mailboxes. docs/operating/relay.md in the package shows how to build and run it.
# Railway cannot add arguments to an image, and mounts a volume for root. So set these variables of
# the service, which are not tested there:
#   PACKAGE          the address of the tarball
#   RAILWAY_RUN_UID  0, so that the relay may write to the volume at /data
#   RELAY_FLAGS      further flags, such as --proxy NETWORK for the addresses that the log names
# For a scraper in the host's private network, add the flag --metrics-host 0.0.0.0.
ARG BASE=docker.io/library/node:26-slim
FROM $BASE
# The address of a packed tarball. There is no default, because dynamesh has no release on npm.
ARG PACKAGE
WORKDIR /opt/dynamesh
RUN npm install --allow-remote=all --no-audit --no-fund "${PACKAGE:?give --build-arg PACKAGE=the address of a tarball}" && mkdir /data && chown node:node /data
ENV NODE_ENV=production PATH=/opt/dynamesh/node_modules/.bin:$PATH PORT=4310
# The mailboxes go below this folder, and the relay does not start without a volume there. None is
# declared here, because Railway refuses a file that does.
WORKDIR /data
USER node
EXPOSE 4310
# A host may set another PORT. Further flags are the container's arguments, or are in RELAY_FLAGS
# where a host such as Railway cannot add arguments.
ENTRYPOINT ["sh", "-c", "exec dynamesh relay --host 0.0.0.0 --port $PORT --metrics-port 4311 $RELAY_FLAGS \"$@\"", "relay"]
