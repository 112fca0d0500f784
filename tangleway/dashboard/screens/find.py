"""The line for typing a filter."""

from textual.widgets import Input

from tangleway.dashboard.screens.pane import Dashboard


class FindLine(Input):
    """An input line that filters rows while the user types; at other times it is hidden."""

    def __init__(self, dashboard: Dashboard) -> None:
        super().__init__(placeholder="find: text, !without, column:text", id="find")
        self._dashboard = dashboard

    def open(self) -> None:
        """Show the line, if the screen can be filtered."""
        wanted = self._dashboard.pane.wanted
        if wanted is None:
            self.notify("this screen has no table to search")
            return
        self.value = wanted
        self.add_class("on")
        self.screen.set_focus(self)  # At once, because the next keys may be waiting.

    def forget(self) -> bool:
        """Clear the filter; return whether there was one."""
        if not self._dashboard.pane.wanted and not self.has_class("on"):
            return False
        self.value = ""
        self._dashboard.pane.look_for("")
        self._hide_line()
        return True

    def on_input_changed(self, event: Input.Changed) -> None:
        """Apply the filter."""
        self._dashboard.pane.look_for(event.value)
        self.border_subtitle = self._dashboard.pane.matches

    def on_input_submitted(self) -> None:
        """Keep the filter, and close the line."""
        self._hide_line()

    def _hide_line(self) -> None:
        """Hide the line, and return the keyboard focus to the screen."""
        self.remove_class("on")
        self._dashboard.pane.take_focus()
