/** The exit code of a command that has done its work, and whose report names records or offsets that the result lacks. */
export const INCOMPLETE = 2;
