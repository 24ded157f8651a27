/**
 * Set-aside data: what a repair, a rejoin or a restore has replaced. Only an operator deletes it.
 * The files are the only record, so `nornicctl set-aside` needs no running node.
 */

export {
  boundProblem,
  filesUnder,
  listSetAside,
  SET_ASIDE_HINT,
  SET_ASIDE_ITEMS_MAX,
  type SetAsideItem,
  totalBytes,
} from "./inventory.ts";
export { type KeptCopy, SetAside, type SetAsideDeps } from "./set-aside.ts";
