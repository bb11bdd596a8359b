/** Set for a server that ends with its parent. It holds the client properties, as JSON pairs. */
export const BESIDE_VARIABLE = 'ODRADEK_CONSOLE_BESIDE';
