import { createHash } from 'node:crypto';

export const MD5_TASK = 'md5';
export const MD5_TASK_LOCATION = { module: import.meta.url, export: 'md5Of' } as const;

/** The value of the header Content-MD5. As a task it gets a view of a `SharedArrayBuffer`, which is not copied. */
export function md5Of(bytes: Uint8Array): string {
  return createHash('md5').update(bytes).digest('base64');
}
