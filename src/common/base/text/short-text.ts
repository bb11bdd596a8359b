/** Cuts a text that is longer than `lengthMax`, and ends it with an ellipsis. The result does not keep `text` in memory. */
export function shortText(text: string, lengthMax: number): string {
  // In V8 a slice refers to the whole string, so it is copied.
  return text.length <= lengthMax ? text : Buffer.from(`${text.slice(0, lengthMax - 1)}…`).toString();
}
