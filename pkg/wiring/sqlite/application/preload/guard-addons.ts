import { originOfAddon } from "./driver-packages.ts";
import { substituteLibsql, substitutes } from "./substitute-drivers.ts";

type Constructor = new (...args: unknown[]) => object;

/**
 * Refuses the replicated file to an unsupported fork, and to a driver that was loaded without
 * `Module.prototype._compile`: by tsx, by a hook that supplies its source, or from a bundle. Every
 * loader passes `process.dlopen`.
 */
export function guardAddons(): void {
  const { dlopen } = process;
  process.dlopen = (module, filename, ...flags) => {
    dlopen.call(process, module, filename, ...flags);
    substituteLibsql(module as { exports: unknown });
    const { exports } = module as { exports?: { Database?: Constructor } };
    if (typeof exports?.Database !== "function") return;
    const { isSqlite, fork } = originOfAddon(filename);
    if (!isSqlite) return;
    const guarded: Constructor = new Proxy(exports.Database, {
      construct(target, args, newTarget) {
        if (typeof args[0] === "string") substitutes().refuseIfReplicated(args[0], fork);
        return Reflect.construct(target, args, newTarget === guarded ? target : newTarget);
      },
    });
    Reflect.defineProperty(exports, "Database", { value: guarded });
  };
}
