/** The parent of a path that has a slash. */
export function parentOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? "/" : path.slice(0, slash);
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export function childOf(parent: string, name: string): string {
  return parent === "/" ? `/${name}` : `${parent}/${name}`;
}

/**
 * Appends ten digits: the number of children that the parent has ever had. The count wraps as a signed 32-bit
 * integer.
 */
export function sequentialPath(path: string, count: number): string {
  const number = count | 0;
  const digits = String(Math.abs(number));
  return number < 0 ? `${path}-${digits.padStart(9, "0")}` : `${path}${digits.padStart(10, "0")}`;
}
