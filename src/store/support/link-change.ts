/**
 * The private options by which a group's peer keeps its storage when the group's invite link is
 * replaced (`store/peer/left-links.ts`).
 *
 * Their keys are symbols that the package does not export, so that nothing which is parsed from a
 * link can ever set these options. Otherwise Ben could forge a link that claims to replace Ada's.
 * If she opened it, her peer would take her group's storage into a cluster whose secret Ben has.
 */

/**
 * The option that lists the group's earlier links. The peer goes on using a storage that was
 * written under any of those links.
 */
export const formerLinks: unique symbol = Symbol.for('dynamesh.former-links')

/**
 * The option with a function that a tab calls when it finds another tab at a different link. The
 * function has all tabs look up the group's current link, and resolves when this tab has acted on
 * it.
 */
export const checkLink: unique symbol = Symbol.for('dynamesh.check-link')

export interface FormerLink {
  readonly cluster: string
  readonly secret: string
}

export interface LinkChangeOptions {
  /** A storage keeps the name of the link under which it was created. That link comes first. */
  readonly [formerLinks]?: readonly FormerLink[]
  readonly [checkLink]?: () => Promise<void>
}
