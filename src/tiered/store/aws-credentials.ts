import { parseTime } from '../../base/time-text.ts';
import { parsePropertiesFile } from '../../config/properties-file.ts';
import type { AwsCredentials, CredentialSource } from '../../config/s3-config.ts';
import { decodeText } from '../../config/text-encoding.ts';
import type { HttpAnswer, HttpRequest, Runtime } from '../../runtime/runtime.ts';
import { readSmallFile } from '../../security/oauth/endpoint.ts';
import { textOf } from './xml-text.ts';

/** The time for which the content of a file is used, and between attempts to renew credentials that are still valid. */
const RECHECK_MS = 10_000;
/** Amazon has new credentials of a role at least five minutes before the old ones expire. */
const RENEW_BEFORE_MS = 4 * 60_000;

type Ask = (request: Omit<HttpRequest, 'timeoutMs' | 'maxBytes'>) => Promise<HttpAnswer>;

interface Lease {
  readonly credentials: AwsCredentials;
  /** Wall clock. */
  readonly expiresMs: number;
}

/** The credentials of one configured source, renewed in time. Its errors never contain a secret. */
export class CredentialCache {
  /** The source, for messages. */
  readonly origin: string;
  private readonly runtime: Runtime;
  private readonly source: CredentialSource;
  private readonly ask: Ask;
  private lease: Lease | undefined;
  /** Monotonic clock. */
  private renewAtMs = 0;
  private renewal: Promise<Lease> | undefined;

  constructor(runtime: Runtime, source: CredentialSource, ask: Ask) {
    this.runtime = runtime;
    this.source = source;
    this.ask = ask;
    this.origin = originOf(source);
  }

  async current(): Promise<AwsCredentials> {
    const { clock } = this.runtime;
    const { lease } = this;
    const isValid = lease !== undefined && clock.wallMs() < lease.expiresMs;
    if (isValid && clock.monotonicMs() < this.renewAtMs) return lease.credentials;
    this.renewal ??= this.renew().finally(() => {
      this.renewal = undefined;
    });
    if (!isValid) return (await this.renewal).credentials;
    // A file may be half written, or a server away: the old credentials serve until they expire.
    const renewed = this.renewal.catch(() => lease);
    return (this.source.kind === 'file' ? await renewed : lease).credentials;
  }

  /** Makes the next request get new credentials, because the store has refused these. */
  forget(): void {
    this.lease = undefined;
  }

  private async renew(): Promise<Lease> {
    const { clock } = this.runtime;
    this.renewAtMs = clock.monotonicMs() + RECHECK_MS;
    const lease = await this.fetch();
    const { accessKeyId, sessionToken = '' } = lease.credentials;
    // The error of a header with such a character would quote the value.
    if (/[^!-~]/.test(accessKeyId + sessionToken)) {
      throw new Error('the id of the key or the session token has a blank or a character that is not ASCII');
    }
    const leftMs = lease.expiresMs - clock.wallMs() - RENEW_BEFORE_MS;
    if (this.source.kind !== 'file') this.renewAtMs = Math.max(this.renewAtMs, clock.monotonicMs() + leftMs);
    this.lease = lease;
    return lease;
  }

  private async fetch(): Promise<Lease> {
    const { source } = this;
    switch (source.kind) {
      case 'missing':
        throw new Error(source.problem);
      case 'keys':
        return { credentials: source.credentials, expiresMs: Infinity };
      case 'file':
        return { credentials: this.readFile(source.path), expiresMs: Infinity };
      case 'web-identity': {
        const body = new URLSearchParams({
          Action: 'AssumeRoleWithWebIdentity',
          Version: '2011-06-15',
          RoleArn: source.roleArn,
          RoleSessionName: source.sessionName,
          WebIdentityToken: this.readToken(source.tokenPath),
        }).toString();
        const headers = { 'content-type': 'application/x-www-form-urlencoded' };
        const xml = await this.text({ url: `${source.url}/`, method: 'POST', headers, body });
        return leaseOf(name => textOf(xml, name === 'Token' ? 'SessionToken' : name));
      }
      case 'container': {
        const token = source.tokenPath === undefined ? source.token : this.readToken(source.tokenPath);
        const headers = token === undefined ? {} : { authorization: token };
        return leaseOfJson(await this.text({ url: source.url, method: 'GET', headers }));
      }
      case 'instance': {
        const token = await this.text({
          url: `${source.url}/latest/api/token`,
          method: 'PUT',
          headers: { 'x-aws-ec2-metadata-token-ttl-seconds': '60' },
        });
        const headers = { 'x-aws-ec2-metadata-token': token };
        const roles = `${source.url}/latest/meta-data/iam/security-credentials/`;
        const [role = ''] = (await this.text({ url: roles, method: 'GET', headers })).split('\n');
        if (!/^[\w+=,.@-]+$/.test(role)) throw new Error('the instance has no role');
        return leaseOfJson(await this.text({ url: roles + role, method: 'GET', headers }));
      }
    }
  }

  private async text(request: Parameters<Ask>[0]): Promise<string> {
    const { status, body } = await this.ask(request);
    const text = body.toString().trim();
    if (status === 200) return text;
    throw new Error(
      `the server answers ${status} ${/^\w{1,64}$/.exec(textOf(text, 'Code') ?? '')?.[0] ?? ''}`.trim(),
    );
  }

  private readToken(path: string): string {
    try {
      return readSmallFile(this.runtime, path).trim();
    } catch (error) {
      throw new Error(`${path} cannot be read: ${(error as Error).message}`);
    }
  }

  /** Reads the properties of Aiven's plug-in, or Amazon's credentials file if it has one profile. */
  private readFile(path: string): AwsCredentials {
    const bytes = this.runtime.disk.readFileSync(path);
    if ((decodeText(bytes).text.match(/^\s*\[/gm) ?? []).length > 1) {
      throw new Error('the file has several profiles, and may have only one');
    }
    const { entries } = parsePropertiesFile(path, bytes);
    const value = (name: string): string | undefined => {
      const names = [name, `rsm.config.storage.${name}`, name.replaceAll('.', '_')];
      return entries.findLast(({ key }) => names.includes(key))?.value.trim() || undefined;
    };
    const accessKeyId = value('aws.access.key.id');
    const secretAccessKey = value('aws.secret.access.key');
    if (accessKeyId === undefined || secretAccessKey === undefined) {
      throw new Error('the file needs the keys aws.access.key.id and aws.secret.access.key');
    }
    return { accessKeyId, secretAccessKey, sessionToken: value('aws.session.token') };
  }
}

function originOf(source: CredentialSource): string {
  if (source.kind === 'missing') return 'the configuration';
  if (source.kind === 'keys') return source.origin;
  if (source.kind === 'file') return source.path;
  const role = source.kind === 'web-identity' ? source.roleArn : `of the ${source.kind}`;
  return `the role ${role} at ${new URL(source.url).origin}`;
}

function leaseOfJson(text: string): Lease {
  let fields: Record<string, unknown> | null = null;
  try {
    fields = JSON.parse(text);
  } catch {
    // The parser's message would quote the text. The missing fields are reported instead.
  }
  return leaseOf(name => (typeof fields?.[name] === 'string' ? fields[name] : undefined));
}

function leaseOf(field: (name: string) => string | undefined): Lease {
  const accessKeyId = field('AccessKeyId');
  const secretAccessKey = field('SecretAccessKey');
  const expiresMs = parseTime((field('Expiration') ?? '').replace(/\.\d+/, ''));
  if (!accessKeyId || !secretAccessKey || expiresMs === undefined) {
    throw new Error('the answer lacks AccessKeyId, SecretAccessKey or Expiration');
  }
  return { credentials: { accessKeyId, secretAccessKey, sessionToken: field('Token') }, expiresMs };
}
