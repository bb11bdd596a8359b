/**
 * Writes a command that a user can paste into a shell: `suggest('odradek txn terminate', [id])`. Options without a value
 * are left out.
 */
export type Suggest = (
  command: string,
  operands: readonly (string | number | bigint)[],
  options?: Readonly<Record<string, string | undefined>>,
) => string;
