/**
 * A modal dialog that is open while it is mounted. The browser keeps the focus in it, and closes it
 * at Escape.
 *
 * @jsxImportSource react
 */
import { useEffect, useRef, type ReactNode } from 'react'
import { Problem } from './problem.tsx'

export function Dialog({
  label,
  onClose,
  children
}: {
  label: string
  onClose: () => void
  children: ReactNode
}) {
  const dialog = useRef<HTMLDialogElement>(null)
  useEffect(() => dialog.current?.showModal(), [])
  return (
    <dialog ref={dialog} aria-label={label} closedby='any' onClose={onClose}>
      <button className='quiet close' aria-label='Close' onClick={() => dialog.current?.close()}>
        ×
      </button>
      {children}
      <Problem />
    </dialog>
  )
}
