/** Links of the form `#cluster=NAME&secret=SECRET&join=ADDRESS`, which the demo makes. */
import type { NamedInvite } from '../../api/invite.ts'
import {
  apartFromRoute,
  fieldsOf,
  fragmentOf,
  inviteError,
  withoutSentenceEnd,
  type Field
} from './link-fields.ts'

const joinMax = 16

/**
 * Reads a link to a cluster that has a name of its own and servers, as the demo has. Returns
 * `undefined` if the link has no such invite. Anybody can send a link with the name of your cluster
 * and a secret of their own, so ask the user before you join, and use a separate storage for each
 * secret, so that such a link cannot open the data of your cluster. `readInvite` needs neither
 * precaution.
 *
 * @throws `ERR_INVITE` if the link is cut short or damaged
 * @example console.log(readNamedInvite(location.hash)?.join)
 */
export function readNamedInvite(link: string | URL): NamedInvite | undefined {
  const fragment = fragmentOf(link)
  const fields = fieldsOf(fragment, ['cluster', 'secret'])
  if (!fields.has('cluster') && !fields.has('join')) return undefined
  // The second try is for a link with a hash router's route before its fields, such as
  // `#/list?cluster=…`, where the route hides the first field.
  const cluster =
    fields.get('cluster') ?? fieldsOf(apartFromRoute(fragment), ['cluster']).get('cluster') ?? ''
  const secret = fields.get('secret') ?? ''
  const join = fields
    .getAll('join')
    .slice(0, joinMax)
    .map(address => withoutSentenceEnd(address.replace(/[?#].*/, '')))
  if (cluster === '')
    throw inviteError('is cut short: it names no cluster. Ask for the whole link.')
  if (join.length === 0)
    throw inviteError('is cut short: it has no address to join by. Ask for the whole link.')
  for (const address of join) checkAddress(address)
  // Punctuation at the very end of a link may come from the sentence around it. A link that
  // `inviteLink` has made ends in an address, and such punctuation was removed from the addresses
  // above. But the name of a cluster, or a secret, may really end in a dot. Nothing tells the two
  // cases apart, so such a link is refused.
  const [, last] =
    /(?:^|&)(cluster|secret)=[^&]*(?:[.,;:!?)\]>"'\s]|%(?:20|22|3E))$/.exec(fragment) ?? []
  if (last !== undefined)
    throw inviteError(
      `ends in punctuation or a space, which may come from the sentence around it. Take that away, or add "&" after it if it is a part of the ${last}.`
    )
  return { cluster, join, ...(secret === '' ? {} : { secret }) }
}

export function namedFields({ cluster, secret, join }: NamedInvite): Field[] {
  const fields: Field[] = [['cluster', cluster]]
  // The secret comes before the addresses. A link that is cut short then loses its addresses first,
  // and is refused. Otherwise it could lose only its secret, and join without one.
  if (secret !== undefined) fields.push(['secret', secret])
  return [...fields, ...join.map((address): Field => ['join', address])]
}

function checkAddress(address: string): void {
  if (!address.startsWith('/'))
    throw inviteError('is damaged: what follows "join=" is not an address that starts with "/".')
  // It must end in a whole peer id: in base58 (`12D3KooW…`, `Qm…`), or as a lower-case CID.
  if (!/\/p2p\/((12D3KooW|Qm)[1-9A-HJ-NP-Za-km-z]{44}|[a-z0-9]{50,128})$/.test(address))
    throw inviteError(
      'is cut short: an address does not end in a whole peer id. Ask for the whole link.'
    )
}
