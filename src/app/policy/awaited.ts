/**
 * The names of an action's dependencies: the earlier work, such as uploads, that must reach the
 * server before the device sends the action (`../actions/earlier-work.ts`).
 */

/**
 * An action's `waitsFor` lists kinds of `DevicePart`, which are the components that have unsent
 * work of their own, such as `file` for the uploads. `inTab` prefixes a kind whose work only one
 * tab has. `founding` prefixes the id of an earlier action that creates a team.
 */
export const awaited = { inTab: '@tab ', founding: '@founding ' } as const
