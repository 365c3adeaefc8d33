/** A field with a button. It is empty again after each use. */
import type { SubmitEvent } from 'react'

interface Props {
  label: string
  button: string
  onText: (text: string) => void
}

export function TextForm({ label, button, onText }: Props) {
  // For a form's `action`, the server would add an inline script, which a strict policy blocks.
  function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault()
    onText(new FormData(event.currentTarget).get('text') as string)
    event.currentTarget.reset()
  }
  return (
    <form onSubmit={submit}>
      <input name='text' aria-label={label} placeholder={label} autoComplete='off' required />
      <button>{button}</button>
    </form>
  )
}
