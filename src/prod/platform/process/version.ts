// It duplicates package.json, which a bundle would not include; a test compares the two.

/** The version of the package. */
export const version: string = "0.6.0";
