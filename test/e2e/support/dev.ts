export interface Ready {
  readonly console: string;
  readonly services: readonly { readonly role: string; readonly address: string; readonly pid: number }[];
  readonly environment: Record<string, string>;
}
