import { permissions } from "./protocol/codes.ts";
import type { Fields } from "./protocol/remoting.ts";

/** What an operator has configured for a whole broker. */
export interface OperationSettings {
  /** `autoCreateTopicEnable`. */
  readonly createsTopics: boolean;
  /** `brokerPermission`. It restricts the permission of every topic. */
  readonly permission: number;
  /** Whether the retention time is the operator's limit, `fileReservedTime`, which deletes unfinished messages too. */
  readonly expiresUnfinished: boolean;
  /** The keys and values that tools may read. */
  readonly config: Fields;
}

export const defaultOperationSettings: OperationSettings = {
  createsTopics: true,
  permission: permissions.read | permissions.write,
  expiresUnfinished: false,
  config: {},
};
