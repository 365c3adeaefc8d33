/** Small parts that several views of the console have. */
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { PlainText } from '../view/plain-text.tsx'
import type { Refused } from './command.ts'

interface ProblemProps {
  readonly refused: Refused | undefined
  readonly onRetry?: (() => void) | undefined
  readonly retryWords?: string
}

export function Problem({ refused, onRetry, retryWords = 'Try again' }: ProblemProps) {
  if (refused === undefined) return null
  return (
    <div role='alert' class='notice notice-trouble'>
      <p class='notice-text'>
        <PlainText text={refused.message} lengthMax={600} />
      </p>
      {onRetry !== undefined && (
        <button type='button' class='button button-small' onClick={onRetry}>
          {retryWords}
        </button>
      )}
    </div>
  )
}

export function Remark({ text }: { readonly text: string | false | undefined }) {
  return text ? (
    <p class='notice notice-alone'>
      <PlainText text={text} lengthMax={600} />
    </p>
  ) : null
}

interface ModalProps {
  readonly class: string
  readonly label: string
  /** Escape was pressed. */
  readonly onLeave: () => void
  readonly children: ComponentChildren
}

export function Modal({ class: name, label, onLeave, children }: ModalProps) {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const shown = dialog.current
    shown?.showModal()
    // Closing gives the focus back to the button that had it.
    return () => shown?.close()
  }, [])
  return (
    <dialog
      ref={dialog}
      class={name}
      aria-label={label}
      onCancel={event => (event.preventDefault(), onLeave())}
      // A browser closes a dialog at the second Escape, whatever the page says.
      onClose={({ currentTarget }) => currentTarget.isConnected && currentTarget.showModal()}
    >
      {children}
    </dialog>
  )
}

interface ConfirmProps {
  readonly title: string
  /** The words of the button that goes ahead. */
  readonly verb: string
  readonly onAnswer: (agrees: boolean) => void
  readonly children: ComponentChildren
}

export function Confirm({ title, verb, onAnswer, children }: ConfirmProps) {
  return (
    <Modal class='dialog' label={title} onLeave={() => onAnswer(false)}>
      <h2>{title}</h2>
      <p>{children}</p>
      <p class='button-row to-end'>
        <button type='button' class='button' onClick={() => onAnswer(false)}>
          Cancel
        </button>
        <button type='button' class='button button-danger' onClick={() => onAnswer(true)}>
          {verb}
        </button>
      </p>
    </Modal>
  )
}

export const timeText = (atMs: number): string =>
  new Date(atMs).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' })
