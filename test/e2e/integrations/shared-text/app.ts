/** A React app with one CodeMirror editor, as `docs/guides/page.md` builds it. */
import { EditorView } from '@codemirror/view'
import { createElement, useEffect, useRef, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { yCollab } from 'y-codemirror.next'
import { createPeer, type PeerOptions } from '../../../../src/entry/browser-split.ts'
import { useDoc } from '../../../../src/integrations/yjs/use-doc.ts'

const query = new URLSearchParams(location.search)
const peer = await createPeer(JSON.parse(query.get('options') ?? '') as PeerOptions)

function Note() {
  const [id, setId] = useState('first')
  const { doc, awareness, sync } = useDoc(peer, ['notes', id], {
    user: { name: query.get('user'), color: '#30bced' }
  })
  const parent = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (doc === undefined || parent.current === null) return undefined
    const text = doc.getText()
    const view = new EditorView({
      parent: parent.current,
      doc: text.toJSON(),
      extensions: [yCollab(text, awareness)]
    })
    return () => view.destroy()
  }, [doc, awareness])
  return createElement(
    'main',
    null,
    createElement('output', null, sync),
    createElement('button', { onClick: () => setId('second') }, 'Next note'),
    createElement('button', { onClick: () => peer.cutNetwork(true) }, 'Go offline'),
    createElement('div', { ref: parent })
  )
}

createRoot(document.body.appendChild(document.createElement('div'))).render(createElement(Note))
