import type { Dice } from "../../../engine/dice.ts";
import { sqlExpressions } from "../model/sql.ts";

/** Topics that are never deleted: a busy one, one with large messages, and one that is mostly idle. */
export const mainTopic = "orders";
export const bulkTopic = "bulk";
export const quietTopic = "quiet";
export const paymentsTopic = "payments";
export const traceTopic = "RMQ_SYS_TRACE_TOPIC";
export const replyTopic = "cluster_REPLY_TOPIC";
/** Topics that come and go. Their names are a prefix and a suffix of another topic's, and the name of a group. */
export const passingTopics = ["order", "ders", "pull-a"] as const;
/** The client ids of the producers that brokers send requests to. */
export const producerIds = ["producer-0", "producer-1"] as const;
export const payersGroup = "payers";
export const pullGroups = ["pull-a", "pull-b"] as const;
export const popGroups = ["pop-a", "a", "failing"] as const;

/** The last two tags have the same hash. */
export const tags = [undefined, "A", "A", "B", "AB", "plumless", "buckeroo"] as const;
const tagExpressions = ["*", "*", "", "A", " A || B ", "plumless", "buckeroo||AB||A", "B||"] as const;

/** A filter as a heartbeat describes it. A few are invalid. */
export function anyFilter(dice: Dice): { readonly subString: string; readonly expressionType?: string } {
  if (dice.oneIn(30))
    return { subString: dice.pick(["||", "TAGS ="]), expressionType: dice.pick(["TAG", "SQL92", "CLASS"]) };
  if (dice.oneIn(4)) return { subString: dice.pick([...sqlExpressions.keys()]), expressionType: "SQL92" };
  return { subString: dice.pick(tagExpressions), ...(dice.oneIn(2) && { expressionType: "TAG" }) };
}

export const anyGroup = (dice: Dice): string => dice.pick([...pullGroups, ...popGroups]);
export const copyTopic = (dice: Dice): string => `${dice.pick(["%RETRY%", "%DLQ%"])}${anyGroup(dice)}`;
export const anyTopic = (dice: Dice): string =>
  dice.oneIn(6)
    ? copyTopic(dice)
    : dice.pick([mainTopic, mainTopic, mainTopic, bulkTopic, quietTopic, ...passingTopics]);
