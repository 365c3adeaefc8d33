/** A React app on the invite in its address, with a counter, presence and shared text. */
import { createElement, useEffect, useState, type ReactElement } from 'react'
import { createRoot } from 'react-dom/client'
import { useDoc } from '../../../../src/integrations/yjs/use-doc.ts'
import { counter, createPeer, moveGroup, readInvite } from '../../../../src/entry/browser-split.ts'
import { useEntries, useGroup, usePeer, usePresence } from '../../../../src/entry/react.ts'

// For a test's own calls.
Object.assign(globalThis, { dynamesh: { counter, createPeer, moveGroup } })

const invite = readInvite(location.hash)
const query = new URLSearchParams(location.search)
const name = query.get('name') ?? ''

function App(): ReactElement {
  const peer = usePeer(
    invite && { ...invite, storage: invite.cluster, mailbox: query.has('mailbox') }
  )
  const likes = peer?.collection('likes', { of: counter() })
  const { entries } = useEntries(likes)
  const { online, isShared, firstSync, mailbox, isInMailbox } = useGroup(peer)
  const visitors = usePresence(peer, 'lobby', { name })
  const { doc, isLoaded } = useDoc(peer, ['notes', 'soup'])
  const [text, setText] = useState('')
  useEffect(() => {
    const show = (): void => setText(doc?.getText().toJSON() ?? '')
    show()
    doc?.on('update', show)
    return () => doc?.off('update', show)
  }, [doc])

  const edit = (): void => {
    doc?.getText().insert(0, name)
    void likes?.update('soup', (count = 0) => count + 1)
  }
  const shown = {
    online: online.length,
    isShared,
    firstSync,
    mailbox,
    isInMailbox,
    visitors: visitors.map(visitor => visitor.name),
    likes: entries[0]?.value,
    text
  }
  return createElement('button', { disabled: !isLoaded, onClick: edit }, JSON.stringify(shown))
}

createRoot(document.body.appendChild(document.createElement('div'))).render(createElement(App))
