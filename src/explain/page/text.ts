/** Escapes user text for any position in the page. */
export function escaped(text: string): string {
  return text.replace(/[&<>"']|(?![\n\t])\p{Cc}/gu, (c) =>
    c < " " || c > "~" ? "\ufffd" : `&#${c.charCodeAt(0)};`,
  );
}

/** `6.351` */
export function seconds(micros: number): string {
  return (micros / 1e6).toFixed(3);
}
