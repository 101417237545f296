interface Props {
  label: string
  before: string
  after: string
}

/** Shows in one line what a form would change. */
export function OldAndNew ({ label, before, after }: Props) {
  return (
    <p class='old-and-new'>
      <span class='muted'>{label}</span>{' '}
      {before === after ? <code>{before}</code> : <code><del>{before}</del> → <ins>{after}</ins></code>}
    </p>
  )
}
