/**
 * The names of an action's dependencies: the earlier work, such as uploads, that must reach the
 * server before the device sends the action (`../actions/earlier-work.ts`).
 */

/**
 * An action's `waitsFor` lists kinds of `DevicePart`, which are the components that have unsent
 * work of their own, such as `file` for the uploads. The list can also have two sorts of prefixed
 * names:
 * - `inTab` and a kind: that component's work is only in the memory of one tab.
 * - `founding` and an id: an earlier action that creates (*founds*) a team must be answered first.
 */
export const awaited = { inTab: '@tab ', founding: '@founding ' } as const
