import { createRequire } from "node:module";
import { LogError } from "../../../../core/base/errors.ts";
import { mebibyte } from "../../../../core/base/units.ts";
import { InvalidRequest } from "../../../../core/broker/protocol/shapes.ts";
import { readSmallFile, whyUnreadable } from "../../../platform/process/read-file.ts";
import { nearest } from "../../../platform/process/suggest.ts";
import { decodeFileText } from "../../../runtime/config/file-text.ts";

/**
 * Reads a YAML file that holds secrets, so no error quotes its contents. Every scalar is a string: a secret
 * such as 012345678 keeps its digits.
 * @param interpret throws InvalidRequest.
 * @throws LogError bad-configuration
 */
export function readYamlFile<T>(file: string, interpret: (document: unknown) => T): T {
  const invalid = (why: string): LogError => new LogError("bad-configuration", `cannot use ${file}: ${why}`);
  let text: string;
  try {
    text = decodeFileText(readSmallFile(file, mebibyte));
  } catch (error) {
    throw invalid(whyUnreadable(error as NodeJS.ErrnoException));
  }
  try {
    return interpret(parse(text));
  } catch (error) {
    throw error instanceof InvalidRequest ? invalid(error.message) : error;
  }
}

function parse(text: string): unknown {
  // Loaded on demand, because most processes read no YAML.
  const yaml = createRequire(import.meta.url)("js-yaml") as typeof import("js-yaml");
  let documents: unknown[];
  try {
    // RocketMQ names a Java class in the first line when it rewrites the file.
    documents = yaml.loadAll(text.replace(/^!!org\.apache\.rocketmq\.\S+/, ""), {
      schema: yaml.FAILSAFE_SCHEMA.withTags(yaml.nullCoreTag, yaml.mergeTag),
    });
  } catch (error) {
    const mark = error instanceof yaml.YAMLException ? error.mark : undefined;
    const place = mark === undefined ? "" : ` at line ${mark.line + 1}, column ${mark.column + 1}`;
    throw new InvalidRequest(
      `invalid YAML${place}; indent with spaces, give each key once, and quote values that start with * ! & { [ % or @`,
    );
  }
  const [first, ...others] = documents.filter((one) => one !== null);
  if (others.length > 0)
    throw new InvalidRequest("it has several YAML documents; remove the --- between them");
  return first;
}

/** A mapping with only these keys. @throws InvalidRequest */
export function mappingOf<Key extends string>(
  value: unknown,
  path: string,
  keys: readonly Key[],
): { readonly [key in Key]?: unknown } {
  const allowed = keys.join(", ");
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new InvalidRequest(`${path} must be a mapping with the keys ${allowed}`);
  const unknown = Object.keys(value).find((key) => !keys.includes(key as Key));
  if (unknown === undefined) return value;
  const near = nearest(unknown, keys);
  throw new InvalidRequest(
    `${path} has an unknown key; ${near === undefined ? `allowed: ${allowed}` : `did you mean ${near}?`}`,
  );
}
