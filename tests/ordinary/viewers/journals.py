"""Copies the journals of a simulated site into files, from which its dashboard reads them."""

from sqlalchemy import create_engine

from tangleway.accounting.sales_files import SalesFiles, SellerFile
from tangleway.accounting.sales_list import SalesList
from tangleway.runtime.journal.tables import METADATA, DialogueRow, dialogue_values, upsert


class CopiedJournals:
    """A `SalesSource`."""

    zone = None

    def __init__(self, folder, sellers):
        self.sellers, self._saved = set(sellers), {}
        files = [
            SalesFiles(folder / f"{name}.db", folder, settings=SellerFile(name=name))
            for name in sellers
        ]
        self._engines = {it.settings.name: create_engine(f"sqlite:///{it.journal}") for it in files}
        for engine in self._engines.values():
            METADATA.create_all(engine)
        sales = SalesList(files, books=[])
        self.poll, self.read = sales.poll, sales.read

    def save(self, seller, entries):
        changed = [each for each in entries if self._saved.get(each.dialogue) != each]
        if changed and seller in self.sellers:
            self._saved |= {each.dialogue: each for each in changed}
            with self._engines[seller].begin() as file:
                file.exec_driver_sql("PRAGMA synchronous = OFF")
                upsert(file, DialogueRow, [dialogue_values(each) for each in changed])

    def close(self):
        for engine in self._engines.values():
            engine.dispose()
