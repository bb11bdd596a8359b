/** The exit code of a command that has done its work, and reports records or offsets that the result lacks. */
export const INCOMPLETE = 2;
