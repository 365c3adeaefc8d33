/** A row that opens a list or a key. */
import type { ComponentChildren } from 'preact'
import { PlainText } from '../view/plain-text.tsx'

interface NameRowProps {
  readonly name: string
  readonly isOpen?: boolean
  /** The value, in one line. */
  readonly line?: string
  readonly onOpen: () => void
  readonly children?: ComponentChildren
}

export function NameRow({ name, isOpen = false, line, onOpen, children }: NameRowProps) {
  return (
    <li>
      <button
        type='button'
        class='key-row'
        aria-current={isOpen ? 'true' : undefined}
        onClick={onOpen}
      >
        <span class='key-row-name'>
          <PlainText text={name} />
        </span>
        <span class='key-row-facts'>{children}</span>
        {line !== undefined && (
          <span class='key-row-line'>
            <PlainText text={line} lengthMax={160} />
          </span>
        )}
      </button>
    </li>
  )
}
