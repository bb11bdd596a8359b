import { ToolError } from '../../common/base/tool-error.ts';
import { formatHostAndPort, type HostAndPort } from '../../common/config/listeners.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';

const TIMEOUT_MS = 10_000;
const BYTES_MAX = 32 << 20;

/** Gets the metrics at a node's `metrics.listener`. */
export async function readMetrics(
  { http }: Runtime,
  address: HostAndPort,
  password?: string,
): Promise<string> {
  const url = `http://${formatHostAndPort(address)}/metrics`;
  const headers: Record<string, string> =
    password === undefined
      ? {}
      : { authorization: `Basic ${Buffer.from(`odradek:${password}`).toString('base64')}` };
  const request = { url, method: 'GET', headers, timeoutMs: TIMEOUT_MS, maxBytes: BYTES_MAX } as const;
  const { status, body } = await http!.ask(request).catch((error: Error) => {
    throw new ToolError(`${url}: ${error.message}`);
  });
  const text = body.toString();
  if (status === 200 && text.startsWith('# HELP ')) return text;
  if (status === 401)
    throw new ToolError(`${url} asks for metrics.password: run this command on that machine`);
  throw new ToolError(`${url} has answered with the status ${status}, and not with metrics`);
}
