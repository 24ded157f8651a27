# A SQLite application under `run`. Build it in your project; see docs/operations/deploy.md.

# The full image has a compiler, for an application with native modules.
FROM node:26-bookworm AS build
WORKDIR /app
COPY . .
RUN npm ci --no-audit --no-fund \
 && npm run build --if-present \
 && npm prune --no-audit --no-fund --omit=dev \
 && install -d -m 0700 /data

FROM node:26-bookworm-slim
WORKDIR /app
COPY --from=build /app /app
COPY --from=build --chown=10001:10001 /data /data
ENV PATH=/app/node_modules/.bin:$PATH \
    NODE_ENV=production \
    HOST=0.0.0.0 \
    PORT=8080 \
    DATABASE_FILE=/data/app/app.db \
    NORNICDB_FILES=/data/app \
    NORNICDB_DATA_DIR=/data/nornic
USER 10001:10001
VOLUME /data
EXPOSE 8080 7474 7688
# Without npm or a shell, so that `run` receives SIGTERM and its leader hands over.
# The application's 5 s leave time for that within Docker's default stop timeout of 10 s.
CMD ["nornic-replication", "run", "--stop-timeout", "5s", "--", "node", "app.mjs"]
