/** What an action can wait for before its device sends it. */

/**
 * An action names in `waitsFor` the kinds of parts that have work before it. Two prefixes stand for
 * other work: a kind that only one tab has, and the id of an action that creates a team.
 */
export const awaited = { inTab: '@tab ', founding: '@founding ' } as const
