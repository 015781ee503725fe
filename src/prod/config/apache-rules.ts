import { isHost } from "../base/address.ts";

/** The allowed values of one honoured key. */
export interface Rule {
  readonly fallback: string;
  readonly allowed: string;
  /** Turns ordinary spellings into the one that `fits` and the server expect. */
  readonly normalise?: (value: string) => string;
  readonly fits: (value: string) => boolean;
  /** Escapes, quotes and variables in a path are treated as mistakes. */
  readonly isPath?: boolean;
}

export const wholeNumber = (low: number, high: number, fallback: number): Rule => ({
  fallback: String(fallback),
  allowed: `a whole number from ${low} to ${high}`,
  fits: (value) => /^-?\d{1,15}$/.test(value) && Number(value) >= low && Number(value) <= high,
});

export const trueOrFalse: Rule = {
  fallback: "false",
  allowed: "true or false",
  normalise: (value) => value.toLowerCase(),
  fits: (value) => /^(true|false)$/.test(value),
};

export const anyText = (fallback: string): Rule => ({ fallback, allowed: "any text", fits: () => true });

export const hostName = (fallback: string): Rule => ({
  fallback,
  allowed: "a host name or an address",
  fits: isHost,
});

export const anyDirectory: Rule = { ...anyText(""), allowed: "a directory", isPath: true };

/** For keys under which the Apache server takes a list. */
export const oneDirectory: Rule = {
  fallback: "",
  allowed: "one directory (to use several disks, join them in one volume or run one server per disk)",
  normalise: (value) => value.replace(/\s*,$/, ""),
  fits: (value) => value !== "" && !/[,\t]/.test(value),
  isPath: true,
};

/** Servers separated by `,` or `;`. The normalised value uses `separator`, and has a port for each server. */
export const serverList = (fallback: string, usualPort: number, separator: "," | ";"): Rule => ({
  fallback,
  allowed: `one or more of host:port, separated by "${separator}"`,
  normalise: (value) =>
    value
      .split(/[,;]/)
      .map((one) => one.trim())
      .filter((one) => one !== "")
      .map((one) => one.replace(/^(\[[^\]]+\]|[^:/]+)(\/.*)?$/, `$1:${usualPort}$2`))
      .join(separator),
  fits: (value) =>
    value.split(separator).every((one) => {
      // A ZooKeeper connection string may end in a chroot path.
      const [, host = "", port, chroot] = /^(\[[^\]]+\]|[^:]+):(\d{1,5})(\/\S*)?$/.exec(one) ?? [];
      const isAddress = isHost(host.replace(/^\[|\]$|\.$/g, "")) && Number(port) > 0 && Number(port) < 65_536;
      return isAddress && (chroot === undefined || separator === ",");
    }),
});
