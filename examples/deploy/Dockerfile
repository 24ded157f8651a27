# docker build -f examples/deploy/Dockerfile -t nornicdb .     (in the checkout)
FROM node:26-bookworm AS build
WORKDIR /src
COPY . .
RUN npm ci --no-audit --no-fund \
 && npm pack --pack-destination /tmp \
 && npm install --no-audit --no-fund --omit=dev --prefix /opt/nornicdb /tmp/nornic-replication-*.tgz \
 && install -d -o 10001 -g 10001 -m 0700 /data

FROM node:26-bookworm-slim
COPY --from=build /opt/nornicdb /opt/nornicdb
COPY --from=build --chown=10001:10001 /data /data
ENV PATH=/opt/nornicdb/node_modules/.bin:$PATH \
    NORNICDB_DATA_DIR=/data \
    NORNICDB_HTTP_ADDR=0.0.0.0:7474 \
    NORNICDB_BOLT_ADDR=0.0.0.0:7687
USER 10001:10001
VOLUME /data
EXPOSE 7474 7687 7688
ENTRYPOINT ["nornicd"]
