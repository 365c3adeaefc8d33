# The whole app in one container. In this folder, after `npm install`:
#   docker build -t my-app .
#   docker run -p 127.0.0.1:3000:3000 -v my-app:/data --stop-timeout 30 my-app
FROM docker.io/library/node:26-slim AS build
WORKDIR /app
COPY package.json package-lock.json ./
COPY vendor vendor
RUN npm ci --no-audit --no-fund
COPY . .
# Better Auth names Vitest as an optional peer, so --omit=dev alone would keep that, and Vite.
RUN npm run build && npm pkg delete devDependencies && npm prune --omit=dev --no-audit --no-fund && rm -r vendor

FROM docker.io/library/node:26-slim
WORKDIR /app
COPY --from=build /app .
RUN mkdir -m 700 /data && chown 1000:1000 /data
# With this PATH, `dynamesh status --data /data` works in the container.
ENV NODE_ENV=production HOST=0.0.0.0 PORT=3000 DATA=/data PATH=/app/node_modules/.bin:$PATH
# Kubernetes can tell only by a number that this is not root. Mount a volume at /data.
USER 1000:1000
EXPOSE 3000
HEALTHCHECK --start-period=5m CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.PORT}/mesh/health`).then(({ ok }) => process.exit(ok ? 0 : 1))"]
# The flag saves about 100 MB of memory.
CMD ["node", "--max-semi-space-size=8", "server/main.ts"]
