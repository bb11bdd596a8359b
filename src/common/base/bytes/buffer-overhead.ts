/*
 * The memory of a buffer beside its contents, as measured with Node 20 to 26 on 64 bits. A budget must add it, because
 * it is several times the size of a small batch or response.
 */

/** Each `Buffer`, even if it is a view of memory that others share. */
export const VIEW_BYTES = 110;
/** Each `ArrayBuffer`: its object, and V8's and malloc's records of its memory. */
export const ALLOCATION_BYTES = 280;
