import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import type { Client, ClientOptions } from "../../client.ts";
import type { StateOptions } from "../../commands/stopped-state.ts";
import type { Io } from "../../io.ts";
import type { SettingsOptions } from "../../settings.ts";
import type { NodeExamination } from "../problems.ts";

export interface DoctorOptions extends SettingsOptions, StateOptions, ClientOptions {
  readonly yes?: boolean | undefined;
  /** The nodes or regions that the operator declares permanently lost. */
  readonly lost?: readonly string[] | undefined;
  /** The side of a conflict whose writes the operator keeps. */
  readonly keep?: string | undefined;
}

export interface Context {
  readonly options: DoctorOptions;
  readonly loaded: LoadedConfig;
  readonly io: Io;
}

export interface RunningNode extends Context, NodeExamination {
  readonly client: Client;
  /** Whether the configured data directory is this node's. */
  readonly isLocal: boolean;
}
