/**
 * Whether the host refused the connection, which means that no process listens on the port. A host that is down,
 * unreachable or frozen does not answer at all.
 */
export function isConnectionRefused(error: unknown): boolean {
  return error instanceof Error && (error as { readonly code?: unknown }).code === 'ECONNREFUSED';
}
