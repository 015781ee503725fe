import {
  type ConsumerSettings,
  defaultConsumerSettings,
} from "../../../core/broker/consume/consumer-settings.ts";
import { defaultDelayLevelsMs, delayMsMax } from "../../../core/broker/produce/delay.ts";
import type { ReaderOf } from "../../runtime/config/reader.ts";
import { type Rule, textThat, trueOrFalse, wholeNumber } from "../../runtime/config/rules.ts";

const hourMs = 3_600_000;
const unitMs: { readonly [unit: string]: number } = { s: 1_000, m: 60_000, h: hourMs, d: 24 * hourMs };

export const consumerRules: {
  readonly messageDelayLevel: Rule<string>;
  readonly autoCreateSubscriptionGroup: Rule<boolean>;
  readonly maxUnacknowledgedMessages: Rule<number>;
  readonly timerMaxDelaySec: Rule<number>;
} = {
  autoCreateSubscriptionGroup: trueOrFalse(true),
  maxUnacknowledgedMessages: wholeNumber(1, 5_000_000, defaultConsumerSettings.unacknowledgedMax),
  timerMaxDelaySec: wholeNumber(1, delayMsMax / 1_000, delayMsMax / 1_000),
  messageDelayLevel: textThat(
    /^\d{1,6}[smhd]( +\d{1,6}[smhd]){0,255}$/,
    "up to 256 times with the unit s, m, h or d, such as 1s 5s 1m 2h",
  ),
};

export function consumerSettingsOf(
  config: ReaderOf<{
    messageDelayLevel: string;
    autoCreateSubscriptionGroup: boolean;
    maxUnacknowledgedMessages: number;
    timerMaxDelaySec: number;
  }>,
): ConsumerSettings {
  const levels = config.get("messageDelayLevel");
  const delayLevelsMs =
    levels === ""
      ? defaultDelayLevelsMs
      : levels.split(/ +/).map((level) => Number(level.slice(0, -1)) * (unitMs[level.slice(-1)] ?? 0));
  if (Math.max(...delayLevelsMs) > config.get("timerMaxDelaySec") * 1_000)
    config.refuse(
      "messageDelayLevel",
      "A level exceeds timerMaxDelaySec, the longest delay. Shorten the levels.",
    );
  return {
    delayLevelsMs,
    createsGroups: config.get("autoCreateSubscriptionGroup"),
    unacknowledgedMax: config.get("maxUnacknowledgedMessages"),
  };
}
