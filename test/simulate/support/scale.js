/** ACCEPTANCE=full runs the acceptance tests at their full size, which takes several minutes. */
export const isFull = process.env.ACCEPTANCE === "full";
