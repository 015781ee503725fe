/** What the console's server sends to its page. Every string is shown as text. */

/** A place in the console: a view and its parameters. */
export interface Link {
  readonly view: string;
  readonly query: { readonly [name: string]: string };
}

export interface RichCell {
  readonly text: string;
  readonly link?: Link | undefined;
  /** `data` is an excerpt of a user's bytes, and links to the page with all of them. */
  readonly style?: "data" | "name" | "number" | "good" | "bad" | "muted" | undefined;
  /** The part of the text that a search has matched. */
  readonly match?: readonly [start: number, end: number] | undefined;
  /** Shown instead of the text, in the visitor's time zone. In milliseconds since the Unix epoch. */
  readonly time?: number | undefined;
}

export type Cell = string | number | RichCell;

export interface Table {
  readonly title?: string | undefined;
  readonly head: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
  /** Shown instead of no rows. */
  readonly empty: string;
  readonly paging?: Paging | undefined;
  /** Of a search: the number of records that it has read. */
  readonly searched?: number | undefined;
  /** The page whose table continues this one. */
  readonly more?: Link | undefined;
}

export interface Paging {
  /** Such as `51 to 100 of 100,000`. */
  readonly text: string;
  /** A step without a link is disabled or, among choices, the present one. */
  readonly steps: readonly { readonly text: string; readonly link?: Link | undefined }[];
  readonly isChoice?: boolean;
}

/** An input that sets one parameter of a link. */
export interface Field {
  readonly label: string;
  readonly name: string;
  readonly link: Link;
  /** The parameter is in milliseconds since the Unix epoch. */
  readonly isTime?: boolean;
}

/** One page of a browser. */
export interface Page {
  /** The path to this page, ending with its title. */
  readonly trail: readonly RichCell[];
  /** Other pages about the same thing. The present one has no link. */
  readonly tabs?: readonly RichCell[] | undefined;
  readonly facts?: readonly (readonly [name: string, value: Cell])[] | undefined;
  /** A user's bytes, in base64. */
  readonly payload?: string | undefined;
  readonly fields?: readonly Field[] | undefined;
  readonly tail?: { readonly head: readonly string[]; readonly link: Link } | undefined;
  readonly tables: readonly Table[];
}

/** An event of a live tail. */
export type TailEvent =
  | { readonly type: "row"; readonly cells: readonly Cell[] }
  | { readonly type: "live" }
  | { readonly type: "skipped" }
  | { readonly type: "failed"; readonly message: string };

export interface Chart {
  readonly title: string;
  readonly unit: "/s" | "ms";
  /** One for each of `Live.times`; null where nothing was measured. */
  readonly values: readonly (number | null)[];
}

export interface ServerView {
  readonly name: string;
  readonly address: string | null;
  readonly machine: string | null;
  readonly state: string;
  readonly ready: boolean;
  readonly version: string | null;
  readonly lag: number | null;
  readonly diskFreeBytes: number | null;
  readonly diskTotalBytes: number | null;
}

export interface ServiceView {
  readonly role: string;
  readonly name: string;
  readonly title: string;
  readonly summary: string;
  readonly servers: readonly ServerView[];
}

/** The state of the cluster. Times are in milliseconds since the Unix epoch. */
export interface Live {
  readonly round: number;
  readonly health: "healthy" | "degraded" | "unavailable";
  readonly problems: readonly { readonly severity: string; readonly text: string; readonly advice: string }[];
  readonly services: readonly ServiceView[];
  /** The newest first. */
  readonly changes: readonly { readonly at: number; readonly text: string }[];
  readonly times: readonly number[];
  readonly charts: readonly Chart[];
}
