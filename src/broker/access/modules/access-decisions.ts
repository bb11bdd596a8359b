import { type LoadedModule, ModuleCalls, type ModuleSurroundings, notBoolean } from './module-calls.ts';
import type { AccessRequest, AuthorizerModule } from './module-types.ts';

/** The most calls with a watchdog for one request. A list of 10,000 topics would else hold the loop for a second. */
const GUARDED_MAX = 100;
const QUESTIONS_MAX = 50_000;
/** Longer questions are not remembered. Clients choose the names, which can be 32 KiB long. */
const QUESTION_LENGTH_MAX = 400;

/**
 * Asks the module of `authorizer.module`. No decision is cached, so a change in the module's data counts at once. The
 * watchdog costs more than a Produce request, so it guards a question only until the module has answered it once.
 */
export class AccessDecisions {
  private readonly module: AuthorizerModule;
  private readonly calls: ModuleCalls;
  private readonly answered = new Set<string>();
  /** The number of guarded calls, for the requests that have any. */
  private readonly guardedCalls = new WeakMap<object, number>();

  constructor(loaded: LoadedModule<AuthorizerModule>, surroundings: ModuleSurroundings) {
    this.module = loaded.module;
    this.calls = new ModuleCalls(loaded, 'authorizer', surroundings);
  }

  /** The module's decision, or `undefined` if it has failed. `context` stands for the client's request. */
  decide(context: object, request: AccessRequest): boolean | undefined {
    const { principal, operation, resourceType, resourceName } = request;
    const question = `${operation} ${resourceType} ${principal}\n${resourceName}`;
    const call = (): unknown => this.module.authorize(request);
    const isGuarded = !this.answered.has(question) && this.takeGuard(context);
    const reply = isGuarded ? this.calls.guarded(principal, call) : this.calls.unguarded(call);
    if (isGuarded && 'value' in reply && question.length <= QUESTION_LENGTH_MAX) {
      if (this.answered.size >= QUESTIONS_MAX) this.answered.clear();
      this.answered.add(question);
    }
    if ('value' in reply && typeof reply.value === 'boolean') return reply.value;
    this.calls.report(notBoolean(reply));
    return undefined;
  }

  /** Whether the request may have another guarded call. A module that has looped is guarded at any cost. */
  private takeGuard(context: object): boolean {
    const count = this.guardedCalls.get(context) ?? 0;
    this.guardedCalls.set(context, count + 1);
    return count < GUARDED_MAX || this.calls.hasLooped;
  }
}
