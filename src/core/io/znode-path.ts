/**
 * Whether this is a valid znode path. Source: observed behaviour, and ZooKeeper's Programmer's Guide, "Data
 * model".
 */
export function isPath(path: string): boolean {
  if (!path.startsWith("/") || badCharacters.test(path)) return false;
  if (path === "/") return true;
  return !path.endsWith("/") && !/\/(\/|\.\.?(\/|$))/.test(path);
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the ones that a path may not have
const badCharacters = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/;
