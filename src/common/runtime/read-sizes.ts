/** The most bytes of one read from a socket. */
export const READ_BYTES_MAX = 256 * 1024;
/** The size of the first read of an accepted connection, and the least that its reader may ask for. */
export const READ_BYTES_MIN = 2048;
