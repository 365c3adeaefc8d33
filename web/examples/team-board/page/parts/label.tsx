/**
 * The label of a card, in its colour.
 *
 * @jsxImportSource react
 */
export function Label({ name }: { name: string }) {
  if (name === '') return null
  return (
    <span className='label' data-label={name}>
      {name}
    </span>
  )
}
