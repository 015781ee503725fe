/** Responses differ between runs in many harmless ways. Only what their values refer to is compared. */
import { hash } from "node:crypto";
import { type Cell, cellsOf } from "./effects.ts";
import { isId } from "./names.ts";
import type { Outcome } from "./outcome.ts";
import { isSuccess } from "./service.ts";
import { otherSide, type Side, sides } from "./steps.ts";
import { timeLike } from "./times.ts";

const bodyCharsMax = 100_000;

function fieldsOf({ answers }: Outcome, side: Side): readonly Cell[] {
  const { status, body } = answers[side];
  if (!isSuccess(status) || body.length > bodyCharsMax) return [];
  return cellsOf({ table: "", cells: { body } }).filter(([, value]) => !timeLike.test(value));
}

/** The words of a response that look like keys or ids, by where they are. */
export function generatedWords(outcome: Outcome, side: Side): Map<string, string> {
  const words = new Map<string, string>();
  for (const [path, value] of fieldsOf(outcome, side))
    for (const [i, word] of (value.match(/[\w-]{6,}/g) ?? []).entries())
      if (isId(word) && !path.includes("[]")) words.set(`${path} ${i}`, word);
  return words;
}

function storedText({ changes }: Outcome): string {
  return changes.added.flatMap((row) => cellsOf(row).map(([, value]) => value)).join(" ");
}

function isStored(word: string, stored: string): boolean {
  const digests = (["hex", "base64", "base64url"] as const).map((encoding) => hash("sha256", word, encoding));
  return [word, ...digests].some((spelling) => stored.includes(spelling));
}

function fieldName(place: string): string {
  return place.replace(/^body\.?| \d+$/g, "") || "body";
}

/**
 * A value that is new in every right run and stored in each, but is not stored in the trial.
 * @returns what is wrong, as a sentence.
 */
export function lostValue(trial: Outcome, rights: readonly Outcome[], isDouble: boolean): string | undefined {
  const stored = storedText(trial);
  for (const side of sides)
    for (const [place, word] of generatedWords(trial, side)) {
      if (isStored(word, stored)) continue;
      const usual = rights.flatMap((run) =>
        (isDouble ? sides : [side]).flatMap((one) => {
          const other = generatedWords(run, one).get(place);
          return other === undefined ? [] : { run, word: other };
        }),
      );
      const isNew = usual.every((one) =>
        usual.every((other) => other.run === one.run || other.word !== one.word),
      );
      const isUsuallyStored = usual.every(
        (one) => one.word !== word && isStored(one.word, storedText(one.run)),
      );
      if (new Set(usual.map(({ run }) => run)).size > 1 && isNew && isUsuallyStored)
        return `The "${fieldName(place)}" in ${side}'s response is stored nowhere. In every order, it is stored.`;
    }
  return undefined;
}

/**
 * A field that has the value which every right run gives to the other request, although no row has carried it there.
 * @returns what is wrong, as a sentence.
 */
export function leakedValue(trial: Outcome, rights: readonly Outcome[]): string | undefined {
  const valuesAt = (run: Outcome, side: Side, path: string): string[] =>
    fieldsOf(run, side).flatMap(([other, value]) => (other === path ? value : []));
  const stored = storedText(trial);
  for (const side of sides)
    for (const [path, value] of fieldsOf(trial, side)) {
      const isTheirs = (run: Outcome): boolean =>
        valuesAt(run, otherSide[side], path).includes(value) && !valuesAt(run, side, path).includes(value);
      if (rights.every(isTheirs) && !stored.includes(value))
        return `The "${fieldName(path)}" in ${side}'s response is ${otherSide[side]}'s, who is another user.`;
    }
  return undefined;
}
