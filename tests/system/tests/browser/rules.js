// Returns the violations that axe-core finds.
{
  const runOnly = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'];
  const options = { runOnly, preload: false, resultTypes: ['violations'] };
  const { violations, passes } = await axe.run(document, options);
  if (!passes.some((it) => it.id === 'color-contrast')) return ['the rules have not run'];
  return violations.map(({ id, nodes: [first] }) => [id, first.html, first.failureSummary]);
}
