import { ToolError } from '../../common/base/tool-error.ts';
import { formatHostAndPort, type HostAndPort } from '../../common/config/listeners.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';

const TIMEOUT_MS = 10_000;
const BYTES_MAX = 32 << 20;

/** Gets the metrics at a node's `metrics.listener`. */
export async function readMetrics({ http }: Runtime, address: HostAndPort): Promise<string> {
  const url = `http://${formatHostAndPort(address)}/metrics`;
  const request = { url, method: 'GET', headers: {}, timeoutMs: TIMEOUT_MS, maxBytes: BYTES_MAX } as const;
  const { status, body } = await http!.ask(request).catch((error: Error) => {
    throw new ToolError(`${url}: ${error.message}`);
  });
  const text = body.toString();
  if (status === 200 && text.startsWith('# HELP ')) return text;
  throw new ToolError(`${url} has answered with the status ${status}, and not with metrics`);
}
