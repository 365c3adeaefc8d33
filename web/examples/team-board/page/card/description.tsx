/**
 * The description, which people edit together: CodeMirror on a Yjs document, with the cursors of
 * the others.
 *
 * @jsxImportSource react
 */
import { defaultKeymap } from '@codemirror/commands'
import { EditorView, keymap, placeholder } from '@codemirror/view'
import { useDoc } from 'dynamesh/yjs/react'
import { useEffect, useRef } from 'react'
import { yCollab, yUndoManagerKeymap } from 'y-codemirror.next'
import { accountOf, type Account } from '../../accounts.ts'
import type { Board } from '../../model.ts'
import { useBoardSession } from '../state/session.ts'

export function Description({ board, card }: { board: Board; card: string }) {
  const { peer, user } = useBoardSession()
  const { name, color } = accountOf(user) as Account
  const { doc, awareness, isLoaded, error } = useDoc(peer, [board.descriptions.list, card], {
    user: { name, color, colorLight: `${color}33` }
  })
  const parent = useRef<HTMLDivElement>(null)

  useEffect(() => {
    if (doc === undefined || parent.current === null) return undefined
    const text = doc.getText()
    const extensions = [
      yCollab(text, awareness),
      keymap.of([...yUndoManagerKeymap, ...defaultKeymap]),
      placeholder('What is to be done?'),
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ 'aria-label': 'Description' })
    ]
    const view = new EditorView({ parent: parent.current, doc: text.toJSON(), extensions })
    return () => view.destroy()
  }, [doc, awareness])

  return (
    <section>
      <h3>Description {!isLoaded && <span className='soft'>is not on this device yet</span>}</h3>
      <div className='editor' ref={parent} />
      {error !== undefined && <p role='alert'>{error.message}</p>}
    </section>
  )
}
