/** A React page that approves one expense by an action. */
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import {
  useActions,
  useEntry,
  useSyncState
} from '../../../../src/integrations/react/live-hooks.ts'
import { actionsOf } from '../../../../src/entry/actions.ts'
import { createPeer, text, type PeerOptions } from '../../../../src/entry/browser-split.ts'

declare const ticketFor: (peerId: string) => Promise<string>

const query = new URLSearchParams(location.search)
const options = JSON.parse(query.get('options') ?? '') as PeerOptions
const peer = await createPeer({ ...options, ticket: ({ peerId }) => ticketFor(peerId) })
const actions = actionsOf(peer, query.get('user') ?? '')

function Expense() {
  const { value = 'nobody' } = useEntry(peer.collection('approvers', { of: text() }), 'taxi')
  const { waiting, refused } = useActions(actions)
  const parts = [value, waiting.length, useSyncState(actions), ...refused.map(each => each.reason)]
  const button = (label: string, onClick: () => unknown) =>
    createElement('button', { onClick }, label)
  return createElement(
    'main',
    null,
    createElement('output', null, parts.join(', ')),
    button('Approve', () => actions.send('approve', 'taxi')),
    button('Go offline', () => peer.cutNetwork(true))
  )
}

createRoot(document.body.appendChild(document.createElement('div'))).render(createElement(Expense))
