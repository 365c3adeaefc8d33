/** The public calls of `dynamesh/actions`. `docs/guides/actions.md` says how they work together. */
import type { TicketGrant } from '../../store/api/access.ts'
import type { Peer } from '../../store/api/peer.ts'
import { grantsOfSender, senderOf } from '../keys/action-keys.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { BackEnd } from './back-end.ts'
import { checkedDefinitions, type ActionDefinitions } from './definition.ts'
import { PageActions } from './page.ts'
import type { ActionFailure, Actions, ActionServer, ServeOptions } from './types.ts'

const opened = new WeakMap<Peer, Map<string, Actions>>()

/**
 * Returns the grants that let one device send actions as `user`, and read their answers. Add them
 * to the ticket of that device.
 *
 * @example const grants = [...actionGrants('ada', peer.peerId), { prefix: 'expenses', read: true }]
 */
export function actionGrants(user: string, peerId: string): readonly TicketGrant[] {
  return grantsOfSender(senderOf(user, peerId))
}

/**
 * Returns the object through which this device sends actions as `user`. The peer's ticket must
 * include the `actionGrants` of that user. Each call with the same arguments returns the same
 * object. For typed actions, pass the type of the back end's definitions as `Definitions`.
 *
 * @example await actionsOf(peer, 'ada').send('approve', { id: 'taxi' })
 */
export function actionsOf<Definitions extends ActionDefinitions = ActionDefinitions>(
  peer: Peer,
  user: string
): Actions<Definitions> {
  const sender = senderOf(user, peer.peerId)
  const ofPeer = opened.get(peer) ?? new Map<string, Actions>()
  const actions = ofPeer.get(sender) ?? new PageActions(realEnvironment, peer, sender)
  opened.set(peer, ofPeer.set(sender, actions))
  return actions as unknown as Actions<Definitions>
}

/**
 * Answers the actions of all users, until it is stopped or the peer is. Any number of back ends may
 * do so, each with all definitions. The peer needs the role `replica` or `operator`.
 *
 * @example const server = serveActions(peer, definitions)
 */
export function serveActions(
  peer: Peer,
  definitions: ActionDefinitions,
  options?: ServeOptions
): ActionServer {
  const reader = new OptionReader('serveActions', options, ['onError'])
  const onError = reader.get('onError') ?? printFailure
  if (typeof onError !== 'function') reader.problem('ERR_OPTIONS', 'onError must be a function')
  reader.finish()
  return new BackEnd(
    realEnvironment,
    peer,
    checkedDefinitions(definitions),
    onError as typeof printFailure
  )
}

export function printFailure({ stage, action, error }: ActionFailure): void {
  const subject =
    action === undefined ? 'actions' : `${action.kind ?? 'action'} ${JSON.stringify(action.name)}`
  // oxlint-disable-next-line no-console -- A failure that nobody is told of would stall a device unseen.
  console.error(`dynamesh: ${subject}: ${stage} has failed:`, error)
}
