/**
 * The building blocks of the dialogs for groups: a modal dialog, a button for an asynchronous
 * action, a form with one text field, and a row of choices. The package exports the first three, so
 * that an app's own screens can look and behave alike.
 */
/** @jsxImportSource react */
import { useLayoutEffect, useRef, useState, type ComponentProps, type ReactNode } from 'react'
import { useDialogs, type Closable } from './provider.tsx'

type DialogProps = Closable & { readonly title: string; readonly children?: ReactNode }

/**
 * A modal `<dialog>` with a heading and a button that closes it. It is open while it is rendered.
 *
 * @example const dialog = <Dialog title='Help' onClose={close}>Ask Ada.</Dialog>
 */
export function Dialog({ title, onClose, children }: DialogProps): ReactNode {
  const { words, icons } = useDialogs()
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const shown = dialog.current
    shown?.showModal()
    // An empty text field gets the focus, so that the user can type at once.
    shown?.querySelector<HTMLElement>('input:placeholder-shown')?.focus()
    // `close()` gives the focus back to the button that has opened the dialog. Merely removing the
    // dialog from the page would not.
    return () => shown?.close()
  }, [])
  // In development, React's StrictMode closes each dialog once, and opens it again before the
  // `close` event arrives. So that event counts only if the dialog is still closed.
  const closed = () => dialog.current?.open === false && onClose()
  return (
    <dialog ref={dialog} aria-label={title} closedby='any' onClose={closed}>
      <div className='row'>
        <h3 className='grow'>{title}</h3>
        <button className='icon' aria-label={words.close} onClick={() => dialog.current?.close()}>
          {icons.close}
        </button>
      </div>
      {children}
    </dialog>
  )
}

/**
 * Moves the keyboard's focus to the open dialog. Call it when the control that has the focus
 * disappears from the dialog.
 *
 * @example await groups.people.setName('Ada').then(focusDialog)
 */
export function focusDialog(): void {
  document.querySelector<HTMLElement>('dialog[open] button')?.focus({ preventScroll: true })
}

type ActionButtonProps = ComponentProps<'button'> & { readonly action: () => Promise<void> }

/**
 * A button that ignores clicks while its action runs, and gives the action's error to `onError`.
 *
 * @example const button = <ActionButton action={() => groups.rename(group.id, 'Rome')}>Rename</ActionButton>
 */
export function ActionButton({ action, ...rest }: ActionButtonProps): ReactNode {
  const { onError } = useDialogs()
  const [isBusy, setBusy] = useState(false)
  const run = async () => {
    setBusy(true)
    await action().catch(onError)
    setBusy(false)
  }
  // While it is busy, the button has `aria-disabled`, because the attribute `disabled` would drop
  // the keyboard's focus. `detail` counts the clicks of a double click. Only the first counts,
  // because it may bring up a warning, which the second would confirm unread.
  return (
    <button
      aria-disabled={isBusy}
      onClick={({ detail }) => detail < 2 && !isBusy && void run()}
      {...rest}
    />
  )
}

interface TextFormProps {
  readonly label: string
  readonly action: string
  readonly stored?: string
  readonly maxLength?: number
  readonly onSubmit: (text: string) => Promise<unknown>
  readonly onUnchanged?: () => void
}

/**
 * A field of at most `maxLength` characters (200 by default), and a button with the label `action`.
 * The field shows the current value of `stored` until the user types. If she submits the form
 * without a change, it calls `onUnchanged` and not `onSubmit`, because writing the old text back
 * could undo an edit that a friend has made meanwhile.
 *
 * @example const form = <TextForm label='Name' action='Create' onSubmit={name => groups.create({ name })} />
 */
export function TextForm(props: TextFormProps): ReactNode {
  const { label, action, stored = '', maxLength = 200, onSubmit, onUnchanged } = props
  const { onError } = useDialogs()
  // What the user has typed, and what was stored when she began. Ada opens the form, Ben renames
  // the entry, and she submits it untouched. That must not write the old name back.
  const [draft, setDraft] = useState<{ before: string; text: string }>()
  const { before, text } = draft ?? { before: stored, text: stored }
  const submit: ComponentProps<'form'>['onSubmit'] = event => {
    event.preventDefault()
    if (text.trim() === before.trim()) return onUnchanged?.()
    if (text.trim() === '') return
    // A form without a stored text adds something new. It is emptied at once, so that the user can
    // type the next text. She gets this one back if the call fails.
    if (stored === '') setDraft(undefined)
    onSubmit(text.trim()).catch((error: unknown) => {
      setDraft(typed => (typed?.text ? typed : draft))
      onError(error)
    })
  }
  return (
    <form className='row' onSubmit={submit}>
      <input
        className='grow'
        aria-label={label}
        placeholder={label}
        maxLength={maxLength}
        value={text}
        onChange={event => setDraft({ before, text: event.target.value })}
      />
      <button className='primary'>{action}</button>
    </form>
  )
}

interface ChoiceProps<Value extends string> {
  readonly labels: Record<Value, string>
  readonly value: Value
  readonly onChange: (value: Value) => void
}

/** A row of buttons, of which the one for `value` is pressed. */
export function Choice<Value extends string>({
  labels,
  value,
  onChange
}: ChoiceProps<Value>): ReactNode {
  return (
    <div className='choice'>
      {(Object.keys(labels) as Value[]).map(option => (
        <button key={option} aria-pressed={option === value} onClick={() => onChange(option)}>
          {labels[option]}
        </button>
      ))}
    </div>
  )
}
