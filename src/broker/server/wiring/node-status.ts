/** The state of a node, for the program that runs it. */
export interface NodeStatus {
  /**
   * `starting`: the node opens its logs and listeners. `up`: it has opened them, or it cannot go on without other
   * nodes.
   */
  readonly phase: 'starting' | 'up' | 'stopping';
  /** One line for people. */
  readonly text: string;
}
