import { isMainThread } from 'node:worker_threads';
import { KerberosError, type KerberosFailure } from '../../kerberos.ts';
import { loadKoffi } from '../koffi.ts';

/* The functions of MIT Kerberos that logins need (RFC 2744), with its memory and its errors. */

const LIBRARY = 'libgssapi_krb5.so.2';

/** The address of an object of the library. */
export type Handle = bigint | null;

/** `gss_buffer_desc`, which the library fills. */
export interface Output {
  length: number | bigint;
  value: Handle;
}

type NativeFunction = ((...values: unknown[]) => number) & { async(...values: unknown[]): void };

interface Koffi {
  load(name: string): {
    func(name: string, result: string, parameters: readonly unknown[]): NativeFunction;
    symbol(name: string): unknown;
  };
  struct(members: Record<string, unknown>): unknown;
  pointer(type: unknown): unknown;
  inout(type: unknown): unknown;
  decode(address: unknown, type: string, length?: number): unknown;
}

/** The parameters of each function after the first, which is its minor status. `&` marks those that it writes. */
const GSS_FUNCTIONS = {
  gss_import_name: 'buffer handle &handle',
  gss_display_name: 'handle &buffer handle',
  gss_acquire_cred_from: 'handle int handle int store &handle handle handle',
  gss_accept_sec_context: '&handle handle buffer handle &handle handle &buffer handle handle handle',
  gss_init_sec_context: 'handle &handle handle handle int int handle handle handle &buffer handle &int',
  gss_export_sec_context: '&handle &buffer',
  gss_import_sec_context: 'buffer &handle',
  gss_wrap: 'handle int int buffer handle &buffer',
  gss_unwrap: 'handle buffer &buffer handle handle',
  gss_display_status: 'int int handle &int &buffer',
  gss_release_buffer: '&buffer',
  gss_release_name: '&handle',
  gss_release_cred: '&handle',
  gss_delete_sec_context: '&handle handle',
} as const;

const OTHER_FUNCTIONS = {
  krb5_init_context: '&handle',
  krb5_free_context: 'handle',
  krb5_get_default_realm: 'handle &handle',
  krb5_free_default_realm: 'handle handle',
  krb5_get_host_realm: 'handle text &handle',
  krb5_free_host_realm: 'handle handle',
  krb5_cc_resolve: 'handle text &handle',
  krb5_cc_destroy: 'handle handle',
  setenv: 'text text int',
  _exit: 'int',
} as const;

type GssFunction = keyof typeof GSS_FUNCTIONS;
type OtherFunction = keyof typeof OTHER_FUNCTIONS;

/** The library's code for the error 0 of RFC 4120, section 7.5.9. Its own errors follow from 128 on. */
const FIRST_ERROR = -1765328384;
const FAILURES: ReadonlyMap<number, KerberosFailure> = new Map([
  [6, 'unknown-client'],
  [7, 'unknown-service'],
  [24, 'wrong-key'],
  [31, 'wrong-key'],
  [32, 'expired'],
  [33, 'not-yet-valid'],
  [34, 'replay'],
  [35, 'wrong-service'],
  [37, 'clock'],
  [44, 'key-version'],
  [141, 'no-ticket'],
  [148, 'clock'],
  [154, 'no-kdc'],
  [156, 'no-kdc'],
  [195, 'no-ticket'],
  [220, 'no-kdc'],
]);
const GSS_S_CREDENTIALS_EXPIRED = 11 << 16;
const GSS_C_GSS_CODE = 1;
const GSS_C_MECH_CODE = 2;

/** The library in this process. A status other than "complete" becomes a {@link KerberosError}. */
export class GssLibrary {
  private readonly koffi: Koffi;
  private readonly library: ReturnType<Koffi['load']>;
  private readonly functions = new Map<string, NativeFunction>();

  constructor() {
    this.koffi = loadKoffi<Koffi>();
    this.library = loaded(
      () => this.koffi.load(LIBRARY),
      `${LIBRARY} of MIT Kerberos: install libgssapi-krb5-2 (Debian, Ubuntu) or krb5-libs (Red Hat, Alpine)`,
    );
    const { struct, pointer, inout } = this.koffi;
    const buffer = pointer(struct({ length: 'size_t', value: 'void *' }));
    const pair = struct({ key: 'const char *', value: 'const char *' });
    const types: Record<string, unknown> = {
      int: 'uint32_t',
      text: 'const char *',
      handle: 'void *',
      buffer,
      store: pointer(struct({ count: 'uint32_t', elements: pointer(pair) })),
      '&int': inout('uint32_t *'),
      '&handle': inout('void **'),
      '&buffer': inout(buffer),
    };
    const declare = (name: string, result: string, parameters: string): void => {
      const list = parameters.split(' ').map(each => types[each]);
      this.functions.set(name, this.library.func(name, result, list));
    };
    for (const [name, rest] of Object.entries(GSS_FUNCTIONS)) declare(name, 'uint32_t', `&int ${rest}`);
    for (const [name, all] of Object.entries(OTHER_FUNCTIONS)) declare(name, 'int32_t', all);
  }

  /** The value of one of the library's constants, such as an object identifier. */
  constant(name: string): Handle {
    return this.handleAt(this.library.symbol(name));
  }

  handleAt(address: unknown): Handle {
    return this.koffi.decode(address, 'void *') as Handle;
  }

  textAt(address: Handle): string {
    return this.koffi.decode(address, 'char', -1) as string;
  }

  call(name: GssFunction, ...values: unknown[]): void {
    const minor = [0];
    const major = this.functions.get(name)!(minor, ...values);
    if (major !== 0) throw this.errorOf(major, minor[0]!);
  }

  /** As {@link call}, in a thread of Node's pool. */
  async callAsync(name: GssFunction, ...values: unknown[]): Promise<void> {
    // An exit waits for the threads of the pool, and so would wait for a silent KDC.
    const exitNow = (code: number): void => void this.callOther('_exit', code);
    if (isMainThread) process.on('exit', exitNow);
    const minor = [0];
    try {
      const major = await new Promise<number>((resolve, reject) => {
        const done = (error: unknown, status: number): void => (error ? reject(error) : resolve(status));
        this.functions.get(name)!.async(minor, ...values, done);
      });
      if (major !== 0) throw this.errorOf(major, minor[0]!);
    } finally {
      process.off('exit', exitNow);
    }
  }

  /** Returns the function's own result, which is 0 for a success. */
  callOther(name: OtherFunction, ...values: unknown[]): number {
    return this.functions.get(name)!(...values);
  }

  /** Frees an object, if there is one. */
  release(name: 'gss_release_name' | 'gss_release_cred' | 'gss_delete_sec_context', handle: Handle): void {
    if (handle === null) return;
    this.functions.get(name)!([0], [handle], ...(name === 'gss_delete_sec_context' ? [null] : []));
  }

  /** Returns the bytes that `fill` has the library write. */
  bytesOf(fill: (output: Output) => void): Buffer {
    const output = emptyOutput();
    try {
      fill(output);
    } catch (error) {
      this.take(output);
      throw error;
    }
    return this.take(output);
  }

  /** Copies the bytes of an output, and frees it. */
  take(output: Output): Buffer {
    if (output.value === null) return Buffer.alloc(0);
    const length = Number(output.length);
    const bytes = length === 0 ? [] : (this.koffi.decode(output.value, 'uint8_t', length) as Uint8Array);
    this.functions.get('gss_release_buffer')!([0], output);
    return Buffer.from(bytes);
  }

  /** Runs `use` with a context of the library, which has the present content of krb5.conf. */
  withSettings<T>(use: (context: Handle) => T): T {
    const context: [Handle] = [null];
    if (this.callOther('krb5_init_context', context) !== 0) {
      throw new KerberosError(
        'other',
        'the Kerberos library cannot read krb5.conf: check its syntax and includes',
      );
    }
    try {
      return use(context[0]);
    } finally {
      this.callOther('krb5_free_context', context[0]);
    }
  }

  private errorOf(major: number, minor: number): KerberosError {
    const textOf = (status: number, kind: number): string => {
      const show = this.functions.get('gss_display_status')!;
      return this.bytesOf(output => show([0], status, kind, null, [0], output)).toString();
    };
    // The mechanism's text for its status 0 is "Success" or "Unknown code 0".
    const detail =
      minor === 0 ? '' : textOf(minor, GSS_C_MECH_CODE).replace(/^(Success|Unknown code 0)$/, '');
    const failure =
      FAILURES.get((minor | 0) - FIRST_ERROR) ?? (major === GSS_S_CREDENTIALS_EXPIRED ? 'expired' : 'other');
    return new KerberosError(failure, detail || textOf(major, GSS_C_GSS_CODE));
  }
}

export function emptyOutput(): Output {
  return { length: 0, value: null };
}

/** `gss_buffer_desc` for the library to read. */
export function input(bytes: Buffer): object {
  return { length: bytes.length, value: bytes };
}

function loaded<T>(load: () => T, need: string): T {
  try {
    return load();
  } catch (error) {
    const reason = String((error as Error).message).split('\n')[0];
    throw new KerberosError('no-library', `Kerberos (GSSAPI) needs ${need}. Loading it failed: ${reason}`);
  }
}
