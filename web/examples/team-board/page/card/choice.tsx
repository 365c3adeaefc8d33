/**
 * A field of a card that has one of a few values. The empty value stands for none.
 *
 * @jsxImportSource react
 */
interface ChoiceProps {
  label: string
  value: string
  among: readonly string[]
  nameOf?: (value: string) => string | undefined
  onChoose: (value: string) => void
}

export function Choice({ label, value, among, nameOf, onChoose }: ChoiceProps) {
  return (
    <label>
      {label}
      <select value={value} onChange={({ target }) => onChoose(target.value)}>
        {/* The value may be none of those on offer, like an assignee who has lost the board. */}
        {[...new Set([...among, value])].map(each => (
          <option key={each} value={each}>
            {nameOf?.(each) ?? (each || 'None')}
          </option>
        ))}
      </select>
    </label>
  )
}
