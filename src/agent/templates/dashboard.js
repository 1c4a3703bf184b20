// Enables the Copy buttons. The Clipboard API needs HTTPS, so copy the selection instead if it is missing.
for (const button of document.querySelectorAll('.command button')) {
  const command = button.previousElementSibling;
  button.hidden = false;
  button.addEventListener('click', async () => {
    getSelection().selectAllChildren(command);
    const copied = navigator.clipboard
      ? await navigator.clipboard.writeText(command.textContent).then(() => true, () => false)
      : document.execCommand('copy');
    button.textContent = copied ? 'Copied' : 'Selected';
    setTimeout(() => { button.textContent = 'Copy'; }, 2000);
  });
}
