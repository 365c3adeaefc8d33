/** What an invite link carries. */

/** The options of `createPeer` that all members of a group share. */
export interface Invite {
  /**
   * The cluster's name. It is derived from the secret, so it is safe as the name of a storage. The
   * sender of a link cannot make it name the storage of a group with another secret, or a path.
   */
  readonly cluster: string
  /**
   * Whoever has the secret may read and write everything. The secret of an invite from
   * `readOnlyInvite` only allows reading.
   */
  readonly secret: string
  /** URLs of the relays at which the members meet. */
  readonly relays: readonly string[]
  /** How many members store each key. */
  readonly replicas: number | 'all'
  /**
   * Hashes of the group's earlier links, which `supersedes` compares. `replaceInvite` sets this.
   */
  readonly replaces?: readonly string[]
  /** The `cluster` of the group's first invite. `replaceInvite` and `readOnlyInvite` set this. */
  readonly firstCluster?: string
  /**
   * The id of the group's owner. It identifies the *roster*, in which the owner announces the
   * group's next link. Only a group with people has this.
   */
  readonly roster?: string
}

/** Options of `createInvite`. */
export interface InviteOptions {
  /** URLs of one or more relays that run `dynamesh relay`. */
  readonly relays: string | readonly string[]
  /** How many members store each key. @default 'all' */
  readonly replicas?: number | 'all' | undefined
}

/** An invite to a cluster that has a name of its own, and servers to join by. */
export interface NamedInvite {
  /** Chosen by the sender of the link, so do not use it as the name of a storage. */
  readonly cluster: string
  /** Missing for a cluster that has no secret. */
  readonly secret?: string
  /** Addresses of servers, each with its peer id. */
  readonly join: readonly string[]
}
