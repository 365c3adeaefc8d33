/** The replica 0, which no peer is, and whose dots are provisional (`provisional.ts`). */
import type { Actor, ReplicaId } from '../../core/identifiers.ts'

export const nobody = '0'.repeat(16) as ReplicaId

export function isProvisional({ actor }: { readonly actor: Actor }): boolean {
  return actor.startsWith(nobody)
}
