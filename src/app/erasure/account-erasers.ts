/**
 * Lets a library that keeps accounts in the store take part in a user's erasure. It opens after the
 * server has started, so it registers on the peer, where it also outlives a hot reload.
 */
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf, type PeerHooks } from '../../store/extension/hooks.ts'

/** Deletes the account whose id is `user`, if there is one. It must be idempotent. */
type AccountEraser = (user: string) => Promise<void>

interface AccountHooks extends PeerHooks {
  accountErasers?: Map<string, AccountEraser>
}

/** The erasers of a peer, by the name of their set of accounts. */
export function accountErasersOf(peer: Peer): Map<string, AccountEraser> {
  const hooks: AccountHooks = hooksOf(peer)
  return (hooks.accountErasers ??= new Map())
}
