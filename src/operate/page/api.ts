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
  readonly style?: "data" | "name" | "prose" | "number" | "good" | "warn" | "bad" | "muted" | undefined;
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
  /** Of a search that began at a position: what it leaves out, and the search of everything. */
  readonly unsearched?: { readonly text: string; readonly all: RichCell } | undefined;
  /** The page whose table continues this one. */
  readonly more?: Link | undefined;
  /** A listing of records is read once, and shows its age. Every other table is refreshed. */
  readonly isListing?: boolean;
  /** Why the listing's parameters are invalid. */
  readonly failure?: string | undefined;
}

/** Something that the visitor must know before reading a page. Its advice quotes commands in backticks. */
export interface Notice {
  readonly severity: string;
  readonly text: string;
  readonly advice: string;
}

/** Preformatted text, such as a stack trace or a command. */
export interface Passage {
  readonly title: string;
  readonly text: string;
  /** A `trace` is collapsed, and a `command` can be copied. */
  readonly kind: "error" | "trace" | "command" | "note";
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
  readonly notices?: readonly Notice[] | undefined;
  readonly passages?: readonly Passage[] | undefined;
  /** A user's bytes, in base64. */
  readonly payload?: string | undefined;
  /** The name of their download, without an extension. */
  readonly fileName?: string | undefined;
  /** Whether the page shows a record that never changes, and so needs no refresh. */
  readonly isFixed?: boolean | undefined;
  readonly fields?: readonly Field[] | undefined;
  readonly tail?: { readonly head: readonly string[]; readonly link: Link } | undefined;
  readonly tables: readonly Table[];
}

/** Consecutive records of a live tail. */
export interface TailBatch {
  /** Oldest first. */
  readonly rows: Table["rows"];
  /** Whether records were skipped before them. */
  readonly isAfterGap: boolean;
  /** The value of the parameter `after` with which a tail continues after them. */
  readonly cursor: string;
}

/** An event of a live tail. */
export type TailEvent =
  | ({ readonly type: "rows" } & TailBatch)
  /** Why records cannot arrive. Without a text, the outage has ended. */
  | { readonly type: "outage"; readonly text?: string | undefined }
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
  readonly problems: readonly Notice[];
  readonly services: readonly ServiceView[];
  /** The newest first. */
  readonly changes: readonly { readonly at: number; readonly text: string }[];
  readonly times: readonly number[];
  readonly charts: readonly Chart[];
}
