import Table from "cli-table3";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { dataFields } from "../log/log-output.ts";

/** Data as one line of text, with control characters escaped. */
export function dataText(data: Uint8Array): string {
  const { data: text, encoding } = dataFields(data);
  return encoding === undefined ? escapeControls(text) : `base64:${text}`;
}

/** A table on a terminal; tab-separated lines with a heading otherwise. */
export function tableText(head: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const cells = rows.map((row) => row.map((cell) => escapeControls(String(cell))));
  if (!process.stdout.isTTY) return [head, ...cells].map((row) => row.join("\t")).join("\n");
  const table = new Table({ head: [...head], style: { head: [], border: [], compact: true } });
  table.push(...cells);
  return table.toString();
}
