/** What an action can wait for before its device sends it. */

/**
 * An action names in `waitsFor` the kinds of parts that have work before it. Two prefixes stand for
 * other work: a kind that only one tab has, and the id of an action that founds a team.
 */
export const awaited = { inTab: '@tab ', founding: '@founding ' } as const

/** What the part of a device's actions can tell the outbox. */
export interface Foundings {
  /** Resolves when the action with this id has founded its team, and the ticket has that. */
  founded(id: string, signal: AbortSignal): Promise<void>
}
