import { deadLetterTopicOf, isBuiltInGroup } from "./codes.ts";
import type { Fields } from "./remoting.ts";

/** The bit of a pull's `sysFlag` that marks its `commitOffset` as valid. */
const commitsFlag = 1;

export const commitsOffset = (pull: Fields): boolean => (Number(pull["sysFlag"]) & commitsFlag) !== 0;

/** Whether a pull lists dead letters. It names their group, but is not from one of its consumers. */
export const listsDeadLetters = ({ consumerGroup = "", topic, isRepair }: Fields): boolean =>
  isRepair === "true" && topic === deadLetterTopicOf(consumerGroup);

/** Whether a pull only looks at messages, and changes no consumer group. */
export const isBrowsing = (pull: Fields): boolean =>
  !commitsOffset(pull) && (isBuiltInGroup(pull["consumerGroup"] ?? "") || listsDeadLetters(pull));
