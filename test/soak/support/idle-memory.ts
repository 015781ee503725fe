/**
 * V8 collects the garbage of an idle process up to 110 s after its last full collection. Until then, the
 * resident memory depends on when that collection happened, by a factor of two.
 */
export const memorySettleSeconds = 110;
