/** A form, a dialog and the keyboard's focus. Nothing here is about dynamesh. */
import type { SubmitEvent } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'

type FormProps = { label: string; button: string; onText: (text: string) => unknown }

/** A field with a button. It is empty again after each use, and gets a refused text back. */
export function TextForm({ label, button, onText }: FormProps) {
  // For a form's `action`, the server would add an inline script, which a strict policy blocks.
  async function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault()
    const field = event.currentTarget.elements[0] as HTMLInputElement
    const text = field.value
    field.value = ''
    try {
      await onText(text)
    } catch (error) {
      field.value ||= text
      throw error
    }
  }
  return (
    <form onSubmit={submit}>
      <input name='text' aria-label={label} placeholder={label} autoComplete='off' required />
      <button>{button}</button>
    </form>
  )
}

/**
 * Resolves to `''` for a no. With `text`, the user edits that, and it is the answer.
 * The browser's own `prompt` and `confirm` would stop the sync while they are open.
 */
export async function ask(question: string, button: string, text?: string) {
  const dialog = document.body.appendChild(document.createElement('dialog'))
  dialog.ariaLabel = question
  const root = createRoot(dialog)
  const form = (
    <form method='dialog'>
      <label>
        {question}
        {text !== undefined && <input defaultValue={text} required />}
      </label>
      <button type='button' onClick={() => dialog.close()}>
        Cancel
      </button>
      <button value='yes'>{button}</button>
    </form>
  )
  flushSync(() => root.render(form))
  dialog.showModal()
  await new Promise(resolve => dialog.addEventListener('close', resolve))
  const answer = dialog.querySelector('input')?.value.trim() ?? 'yes'
  root.unmount()
  dialog.remove()
  return dialog.returnValue && answer
}

/**
 * When the control with the focus goes, as a deleted task's button does, the focus moves to what was
 * around it. It never moves to another field or button, where the next key would change something.
 */
export function keepFocus(root: HTMLElement) {
  let focused: Element = root
  let around: (Element | null | undefined)[] = []
  root.addEventListener('focusin', ({ target }) => {
    focused = target as Element
    const row = focused.closest('li')
    const summary = focused.closest('details')?.firstElementChild
    around = [summary, row, row?.nextElementSibling, row?.previousElementSibling, root]
  })
  new MutationObserver(() => {
    const isGone = !focused.isConnected || focused.matches(':disabled')
    if (!isGone || ![document.body, focused].includes(document.activeElement ?? focused)) return
    const place = around.find(each => each?.isConnected) as HTMLElement
    place.focus({ preventScroll: true })
  }).observe(document.body, { subtree: true, childList: true, attributeFilter: ['disabled'] })
  root.tabIndex = -1
}
