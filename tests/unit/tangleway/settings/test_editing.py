"""Commands change a user's settings file, and leave the rest of it as it is written."""

import pytest

from tangleway.settings import SettingsError, read_table
from tangleway.settings.editing import change_settings, changed_strings


@pytest.mark.parametrize(
    "written",
    [
        '# not old\nname = "old"\n\n[node]  # ours\nendpoint  = {}  # was old\nkey = 0x10\n',
        'node.endpoint = {}\nname = "old"\nnode.key = 1\n',
        "node = {{ endpoint = {}, key = 1 }}  # old\n",
        '[ "node" ]\n"endpoint" = {}',
    ],
)
def test_changing_a_value_preserves_comments_layout_and_file_mode(tmp_path, written):
    file = tmp_path / "a.toml"
    file.write_text(written.format('"old"'), "utf-16")
    file.chmod(0o640)

    change_settings(file, {"node.endpoint": "new"})

    assert file.read_text("utf-8") == written.format('"new"')
    assert file.stat().st_mode & 0o777 == 0o640


@pytest.mark.parametrize(
    "written",
    ["[a]\nb = 1\nc = 2", "a.b = 1\na.c = 2", "a = { b = 1, c = 2 }", "a.c = 2\n[x]\n# empty\n"],
)
def test_keys_are_added_and_removed(tmp_path, written):
    file = tmp_path / "a.toml"
    file.write_text(f"# mine\n{written}")

    change_settings(file, {"a.b": None, "no.such": None, "a.d.e": [1], "x.y": "z", "top": 3})

    assert read_table(file) == {"a": {"c": 2, "d": {"e": [1]}}, "x": {"y": "z"}, "top": 3}
    assert file.read_text().startswith("# mine\n")


@pytest.mark.parametrize(("written", "cause"), [("a = 1", "by hand"), ("a = ", "not valid TOML")])
def test_file_is_left_unchanged_if_the_edit_fails(tmp_path, written, cause):
    file = tmp_path / "a.toml"
    file.write_text(written)

    with pytest.raises(SettingsError, match=cause):
        change_settings(file, {"c": 1, "a.b": 2})

    assert file.read_text() == written


@pytest.mark.parametrize(
    "written",
    [
        "# 'old'\nold = @  # 'old'\nkept = 'a'\n",
        "a.b = @\nc = 0x10\na.d = [1, @]\n",
        "[[a]]\nb = { c = [{ d = @ }] }\n",
        "[a.b]\nc = @\n[d]\n[a.e]\nf = @\n",
    ],
)
def test_strings_are_replaced_at_any_nesting_depth_and_quoted_correctly(written):
    text = written.replace("@", "'old'")
    changed = changed_strings(text, lambda value: value.replace("old", "Tom's"), name="a.toml")
    assert changed == written.replace("@", '"Tom\'s"')
