// The side of an application that `Members` controls.

const log = (level, event, text) => level !== "debug" && console.log(new Date(), event, text);
export const logger = { log, child: () => logger };

const early = [];
let handle = (message) => early.push(message);
process.on("message", (message) => handle(message));
process.on("disconnect", () => process.exit());

export function serve(node, methods) {
  const all = { health: () => (node.health ? node : node.replicator).health(), ...methods };
  handle = async ({ id, method, args }) => {
    const result = await all[method](args).catch(({ code, message, rejection, exception }) => ({
      failure: (rejection ?? exception)?.name ?? code,
      message,
    }));
    process.send({ id, result });
  };
  early.forEach(handle);
  process.once("SIGTERM", () => node.close().then(() => process.exit()));
}
