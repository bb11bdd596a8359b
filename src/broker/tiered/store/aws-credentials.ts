import { AwsV4Signer } from 'aws4fetch';
import { formatTime, parseTime } from '../../../common/base/text/time-text.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import type {
  AwsCredentials,
  CredentialSource,
  ProfileSource,
  TokenService,
} from '../../../common/config/tier/s3-config.ts';
import { decodeText } from '../../../common/config/properties/text-encoding.ts';
import type { HttpAnswer, HttpRequest, Runtime } from '../../../common/runtime/runtime.ts';
import { readSmallFile } from '../../../common/security/oauth/endpoint.ts';
import { readProfile } from './aws-profiles.ts';
import { textOf } from './xml-text.ts';

/** The time for which the content of a file is used, and between attempts to renew credentials that are still valid. */
const RECHECK_MS = 10_000;
/** Amazon has new credentials of a role at least five minutes before the old ones expire. */
const RENEW_BEFORE_MS = 4 * 60_000;

const FORM = { 'content-type': 'application/x-www-form-urlencoded' };

type Question = Omit<HttpRequest, 'timeoutMs' | 'maxBytes'>;
/** The servers of a container and of an instance answer only their own machine, so they are asked without a proxy. */
type Route = 'direct' | 'any';
type Ask = (request: Question, route: Route) => Promise<HttpAnswer>;

/** A server of credentials has not answered, or has failed. Another attempt may succeed. */
export class IssuerAwayError extends Error {}

/** A time in the form of signature version 4. */
export function signingTime(wallMs: number): string {
  return formatTime(wallMs).replace(/[:-]|\.\d+/g, '');
}

interface Lease {
  readonly credentials: AwsCredentials;
  /** Wall clock. */
  readonly expiresMs: number;
}

/** The credentials of one configured source, renewed in time. Its errors never contain a secret. */
export class CredentialCache {
  private readonly runtime: Runtime;
  private readonly source: CredentialSource;
  private readonly ask: Ask;
  /** The configured source, or the source to which its profile has led. */
  private chosen: CredentialSource;
  private hasSeenProfile = false;
  private lease: Lease | undefined;
  /** Monotonic clock. */
  private renewAtMs = 0;
  private renewal: Promise<Lease> | undefined;

  constructor(runtime: Runtime, source: CredentialSource, ask: Ask) {
    this.runtime = runtime;
    this.source = source;
    this.ask = ask;
    this.chosen = source;
  }

  /** The source, for messages. */
  get origin(): string {
    return originOf(this.chosen);
  }

  private get isFromFile(): boolean {
    return this.source.kind === 'file' || (this.source.kind === 'profile' && this.chosen.kind === 'keys');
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
    return (this.isFromFile ? await renewed : lease).credentials;
  }

  /** Makes the next request get new credentials, because the store has refused these. */
  forget(): void {
    this.lease = undefined;
  }

  private async renew(): Promise<Lease> {
    const { clock } = this.runtime;
    this.renewAtMs = clock.monotonicMs() + RECHECK_MS;
    const lease = await this.fetch(this.source);
    checkCharacters(lease.credentials);
    const leftMs = lease.expiresMs - clock.wallMs() - RENEW_BEFORE_MS;
    if (!this.isFromFile) this.renewAtMs = Math.max(this.renewAtMs, clock.monotonicMs() + leftMs);
    this.lease = lease;
    return lease;
  }

  private async fetch(source: CredentialSource): Promise<Lease> {
    switch (source.kind) {
      case 'missing':
        throw new Error(source.problem);
      case 'keys':
        return { credentials: source.credentials, expiresMs: Infinity };
      case 'file':
        return { credentials: this.readFile(source.path), expiresMs: Infinity };
      case 'profile':
        this.chosen = this.follow(source);
        return this.fetch(this.chosen);
      case 'web-identity':
        return this.assume(source, 'AssumeRoleWithWebIdentity', {
          WebIdentityToken: this.readToken(source.tokenPath),
        });
      case 'assumed-role': {
        const { credentials } = await this.fetch(source.caller);
        checkCharacters(credentials);
        const more = source.externalId === undefined ? {} : { ExternalId: source.externalId };
        return this.assume(source, 'AssumeRole', more, credentials);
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

  private follow(profile: ProfileSource): CredentialSource {
    const found = readProfile(this.runtime.disk, profile);
    this.hasSeenProfile ||= found !== undefined;
    // A file that is being rewritten must not give the broker another identity.
    const source = this.hasSeenProfile ? found : profile.otherwise;
    if (source !== undefined) return source;
    const paths = [profile.credentialsPath, profile.configPath].filter(path => path !== undefined);
    throw new Error(`the profile has none in ${paths.join(' or ') || 'any file, since HOME is not set'}`);
  }

  /** Asks STS for the credentials of a role. The request is signed if it has a `caller`. */
  private async assume(
    { url, region, sessionName, roleArn }: TokenService & { readonly roleArn: string },
    action: string,
    fields: Record<string, string>,
    caller?: AwsCredentials,
  ): Promise<Lease> {
    const form = {
      Action: action,
      Version: '2011-06-15',
      RoleArn: roleArn,
      RoleSessionName: sessionName,
      ...fields,
    };
    const request = {
      url: `${url}/`,
      method: 'POST',
      headers: FORM,
      body: new URLSearchParams(form).toString(),
    } as const;
    const signer =
      caller &&
      new AwsV4Signer({
        ...request,
        accessKeyId: caller.accessKeyId,
        secretAccessKey: caller.secretAccessKey,
        sessionToken: caller.sessionToken ?? '',
        service: 'sts',
        region,
        datetime: signingTime(this.runtime.clock.wallMs()),
      });
    const headers = signer ? Object.fromEntries((await signer.sign()).headers) : FORM;
    const xml = await this.text({ ...request, headers }, 'any');
    return leaseOf(name => textOf(xml, name === 'Token' ? 'SessionToken' : name));
  }

  private async text(request: Question, route: Route = 'direct'): Promise<string> {
    const { status, body } = await this.ask(request, route).catch(
      ({ message, code }: Error & { code?: string }) => {
        throw new IssuerAwayError(message || code);
      },
    );
    const text = body.toString().trim();
    if (status === 200) return text;
    throw new (status >= 500 || status === 429 ? IssuerAwayError : Error)(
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

/** The error of a header with such a character would quote the value. */
function checkCharacters({ accessKeyId, sessionToken = '' }: AwsCredentials): void {
  if (/[^!-~]/.test(accessKeyId + sessionToken)) {
    throw new Error('the id of the key or the session token has a blank or a character that is not ASCII');
  }
}

function originOf(source: CredentialSource): string {
  if (source.kind === 'missing') return 'the configuration';
  if (source.kind === 'keys') return source.origin;
  if (source.kind === 'file') return source.path;
  if (source.kind === 'profile') return `the profile ${source.name}`;
  const role = 'roleArn' in source ? source.roleArn : `of the ${source.kind}`;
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
