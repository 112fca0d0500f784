"""The columns of sessions, with their names in back ends and in the large languages of Europe.

The names are lists of patterns, which `WantedColumn` explains. In short, `start` matches the
beginning of a word, `*start` any part of a word, `=start` a whole word, and `^start` a whole name.
Patterns before a semicolon are better than those after it. So plugging in (`COMES`, `LEAVES`) is
preferred to the start and end of charging (`STARTS`, `ENDS`).

`is_needed` is False even for the start and the energy, since other columns can replace them:
`tangleway.table_readers.sessions` checks that enough columns were found.
"""

from tangleway.table_readers.columns import WantedColumn
from tangleway.table_readers.numbers import is_number
from tangleway.table_readers.row_zones import zone_in
from tangleway.table_readers.times import clock_s, duration_s, is_time
from tangleway.table_readers.units import money_unit
from tangleway.table_readers.words import words_of


def _is_clock(text: str) -> bool:
    return clock_s(text) is not None


def _is_duration(text: str) -> bool:
    return duration_s(text) is not None or is_number(text)


def _is_zone(text: str) -> bool:
    return zone_in(text) is not None


def _names_money(text: str) -> bool:
    return bool(money_unit(words_of(text)).currency)


COMES = """
    plugin, plug in, plugged in, cable plugged, *angesteckt, *eingesteckt, *ansteck, connect, arriv,
    ankunft, aangesloten, ingeplugd, branche, conect, colleg, tilkobl, anslut, inkopp, tilslut,
    podlac, pripoj
"""
STARTS = """
    start, *start, begin, began, *beginn, *anfang, debut, demarr, inici, inizi, avvi, comienz,
    comenz, comec, aanvang, poczat, rozpocz, zacat, zahaj, pocat, borja, paborj, begyn, pabegyn,
    alku, aloit, alkoi, kezd, incep
"""
LEAVES = """
    plugout, plug out, unplug, disconnect, *abgesteckt, *ausgesteckt, *absteck, depart, abfahrt,
    losgekopp, uitgeplugd, debranche, desconect, scolleg, frakobl, frankopp, odlac, odpoj
"""
ENDS = """
    end, *ende, stop, *stopp, finish, fin, fim, dokonc, valmis, slut, laddslut, ladeslut, *einde,
    eind, beeindig, complet, termin, koniec, zakoncz, konec, ukonc, ferdig, faerdig, avslut, afslut,
    loppu, paatty, veg, sfars
"""
NO_CLOCK = "id, value, meter, zone, reason, soc, odometer, duration, by, update, modif"
NO_TIME = f"{NO_CLOCK}, hour"
"""Words that show that a column does not contain times, although its name mentions one."""

ANNOUNCED = ("announc", "request", "planned", "expect", "estimat", "desired", "geplant", "*wunsch")
"""Words for what a driver has said, as opposed to what has happened."""

STATIONS = """
    chargepoint, charge point, charging point, point charge, =cp =id, =cpid, ^cp;
    chargebox, charge box; loadpoint, load point;
    *ladepunkt, laadpunt, oplaadpunt, punto ricarica, punto carga, ponto carga, laddplats,
    latauspiste, punkt ladowania, =place;
    *ladebo, *ladesta, ladeplads, wallbox, borne, colonnina, station, charger, laadpaal,
    *stellplatz, *parkplatz
"""
NO_OUTLET = "type, count, number of, reason, time, share, postal, model, typ, anteil, energ, kwh"

OWN_NAMES = {"start": "arrival", "end": "departure", "energy": "kwh"}
"""The columns of a table that was written for a replay, by purpose."""

PARTS = """
    solar, *sonne, zonne, =sol, =pv, green, grun, =grid, *netz, reseau, =rete, battery, =bat, akku,
    *speicher, discharg, *entlad, =mid, request, target, =max, avg, average, loss, saving, reactive,
    estimat, remain, announc, planned, expect, desired, capacit, efficien, =km, mile, =spare
"""
"""Words that show that a column does not contain the charged energy, but only a part of it, a
limit, or another quantity."""

START = WantedColumn(
    name="start",
    about="the time at which a car was plugged in",
    words=f"""
        {COMES};
        {STARTS};
        from, =von, =van, desde, depuis, =dal, =od, =fra, =fran;
        creat, cree, erstellt, aangemaakt, cread, criad, utworz, vytvor, skapad, oppret, opret,
        luotu;
        date, datum, fecha, data, dato, =day, =tag, =jour, =dag, =dia, paiva, pvm
    """,
    never=f"{NO_TIME}, {LEAVES}, {ENDS}",
    holds=is_time,
    is_needed=False,
)

DURATION = WantedColumn(
    name="duration",
    about="how long a car was plugged in",
    words="""
        plug duration, total duration, connected time, time connected, *standzeit, parkdauer;
        duration, *dauer, duree, durac, durat, varig, varakt, *duur, kesto, length,
        czas trwania;
        total time, connected, charg time, *ladezeit, *laadtijd
    """,
    never="idle, parking, inactiv, discharg",
    rather_not="charg, lade, laad, activ, aktiv",
    holds=_is_duration,
    is_needed=False,
    unless="end",
)

NOT_CHARGING = """
    idle, park, inactiv, discharg, block, wait, standzeit, cost, price, =fee, *kosten, *preis,
    limit, remain, estimat, request, planned
"""

CHARGING_TIME = WantedColumn(
    name="charging_time",
    about="how long power has flowed",
    words="""
        charg time, charg durat, charg length, activ time, activ durat, *ladezeit, *ladedauer,
        *laadtijd, *laadduur, *ladetid, *laddtid, *laddningstid, latausaika, czas ladowania,
        duree charg, duree recharg, temps charg, temps recharg, tiempo carga, durac carga,
        tempo carreg, tempo ricarica, durat ricarica;
        durat, *dauer, duree, durac, varig, varakt, *duur, kesto, czas trwania
    """,
    never=f"{NOT_CHARGING}, {STARTS}, {ENDS}, done, zone",
    holds=_is_duration,
    is_needed=False,
)
"""The module `charging_times` chooses among the columns with such names, or with the next."""

CHARGING_END = WantedColumn(
    name="charging_time",
    about="when the power has stopped",
    words="""
        done charg, end charg, stop charg, finish charg, complet charg, full charg, *ladeende
    """,
    never=f"{NOT_CHARGING}, {NO_TIME}",
    holds=is_time,
    is_needed=False,
)

SESSION_COLUMNS = (
    START,
    WantedColumn(
        name="end",
        about="the time at which a car was unplugged",
        words=f"""
            {LEAVES}; {ENDS}; until, =to, =bis, =tot, hasta, jusqu, =al, =ate, =do, =til, =till
        """,
        never=f"{NO_TIME}, {STARTS}, total",
        rather_not=", ".join(ANNOUNCED),
        holds=is_time,
        is_needed=False,
    ),
    DURATION,
    WantedColumn(
        name="energy",
        about="the energy that a car has charged",
        words="""
            *energ, *verbrauch, verbruik, forbru, consum, consom, zuzyc, spotreb, kulut, deliver,
            *strommenge, *lademenge;
            kwh, wh, mwh;
            import plug, import mode
        """,
        never=f"""
            perkwh, co2, %, anteil, share, cost, price, *preis, prix, prezz, preci, preco, pris,
            prijs, cena, hinta, eur, meterstand, *zahlerstand, contagem, {STARTS}, {ENDS}
        """,
        rather_not=PARTS,
        holds=is_number,
        is_needed=False,
    ),
    WantedColumn(
        name="meter_start",
        about="the meter reading when a car was plugged in",
        words="""
            meter start, start value, meter begin, *zahler start, *zahler *anfang, *zahler beginn,
            meter debut, compteur debut, contador inic, contator inizi, contatore inizi, metro inic,
            licznik poczat, import start, matar start, *malerstart, meterstand begin, beginstand,
            beginwaarde
        """,
        holds=is_number,
        is_needed=False,
        in_doubt="none",
    ),
    WantedColumn(
        name="meter_end",
        about="the meter reading when a car was unplugged",
        words="""
            meter stop, meter end, stop value, end value, *zahler *end, meter fin, compteur fin,
            contador fin, contatore fin, contagem fin, licznik konc, import end, import stop,
            matar slut, *malerslut, *malerstop, meterstand eind, eindstand, eindwaarde
        """,
        holds=is_number,
        is_needed=False,
        in_doubt="none",
    ),
    WantedColumn(
        name="outlet",
        about="the outlet",
        words=f"""
            evse; outlet; {STATIONS};
            connector; port; user, *nutzer, utilisat, usuario, utente; driver; customer, kunde,
            client;
            card, karte, badge; tag; vehicle; car
        """,
        never=NO_OUTLET,
        holds=lambda _: True,
        is_needed=False,
        in_doubt="first",
    ),
    WantedColumn(
        name="station",
        about="the station, if several have outlets of the same name",
        words=f"{STATIONS}; =site, location, standort, garage",
        never=f"{NO_OUTLET}, connect",
        holds=lambda _: True,
        is_needed=False,
        in_doubt="first",
    ),
    WantedColumn(
        name="connector",
        about="the connector of a station",
        words="""
            connector, connecteur, conector, connettore, =port, socket, *anschluss, *steckdose;
            ^plug, =plug =id, =plug number, =prise
        """,
        never=f"{NO_OUTLET}, power, =kw, status, standard, format",
        holds=lambda _: True,
        is_needed=False,
        in_doubt="first",
    ),
    WantedColumn(
        name="max_kw",
        about="the highest power of a session",
        words="""
            =max =kw, ^maxkw;
            max power, peak power, peak =kw, =pmax, max *leistung, max puissance, max vermogen
        """,
        never="=site, grid, request, =preq, time, *discharg, *entlad, =v =2 =g, export, =sell",
        holds=is_number,
        is_needed=False,
        in_doubt="first",
    ),
    WantedColumn(
        name="announced_departure",
        about="the departure that a driver has announced",
        words=", ".join(f"{a} {b}" for a in ANNOUNCED for b in ("depart", "leav", "*abfahrt")),
        holds=is_time,
        is_needed=False,
        in_doubt="tell",
    ),
    WantedColumn(
        name="announced_kwh",
        about="the energy that a driver has asked for",
        words=", ".join(
            f"{a} {b}" for a in ("announc", "request", "desired") for b in ("kwh", "=wh", "energ")
        ),
        never="perkwh, cost, price",
        holds=is_number,
        is_needed=False,
        in_doubt="tell",
    ),
    WantedColumn(
        name="zone",
        about="the time zone",
        words="zone, timezone, =tz, zeitzone, fuseau, tijdzone, utc offset",
        never=f"{LEAVES}, {ENDS}",
        holds=_is_zone,
        is_needed=False,
        in_doubt="first",
    ),
    WantedColumn(
        name="end_zone",
        about="the time zone of the end",
        words=", ".join(f"{a} {b}" for a in ("end", "stop", "depart") for b in ("*zone", "=tz")),
        holds=_is_zone,
        is_needed=False,
        in_doubt="first",
    ),
)
"""The columns of sessions, without their payments."""

SPARE_ENERGY = WantedColumn(
    name="spare_kwh",
    about="how far a car's battery may be drawn down",
    words="=spare =kwh, =spare =wh, ^sparekwh",
    holds=is_number,
    is_needed=False,
    in_doubt="tell",
)

PAYMENT_COLUMNS = (
    WantedColumn(
        name="paid",
        about="what the driver has paid",
        words="""
            total incl, total inkl, total inc, *brutto, ttc, incl vat, incl btw, iva incl,
            incl taxes;
            =tokens, ^total, ^totaal, ^totale, ^summe, ^gesamt, total cost, total price,
            total amount, total eur, total €, total £, total $;
            price, *preis, pris, prix, prezz, preci, preco, prijs, cena, hinta, paid, bezahlt, paye,
            pagad, amount, *betrag, montant, =importe, =importo, bedrag, belop, belob, kwota,
            *umsatz, revenue, =fee;
            cost, *kosten, cout, custo, kostn, koszt, naklad, kustann, omkost
        """,
        never="""
            perkwh, permwh, kwh, =per, currency, unit, saving, rate, *tarif, discount, refund,
            reference, co2, avg, average
        """,
        rather_not="""
            =vat, tax, mwst, tva, iva, btw, moms, excl, exkl, netto, =net, =ht, operator, fixed,
            energ, time, parking, reservation
        """,
        holds=is_number,
        is_needed=False,
        in_doubt="tell",
    ),
    WantedColumn(
        name="returned",
        about="the refund to the driver",
        words="given back, refund, *erstatt, rembours, reembols, rimbors, terugbet",
        never="id, reason, date, time, reference, by",
        holds=is_number,
        is_needed=False,
        in_doubt="none",
    ),
    WantedColumn(
        name="currency",
        about="the currency of the payment",
        words="currency, *wahrung, devise, valuta, moned, moeda, waluta, cost unit, price unit",
        holds=_names_money,
        is_needed=False,
        in_doubt="first",
    ),
)

CLOCK_COLUMNS = (
    WantedColumn(
        name="start_clock",
        about="the time of day at which a car was plugged in",
        words=f"""
            {COMES}, {STARTS};
            from, =von, =van, desde, =od, =fra;
            time, *zeit, *uhr, heure, hora, =ora, godz, tijd, =tid, kello, =cas
        """,
        never=f"{NO_CLOCK}, {LEAVES}, {ENDS}, *dauer, duree, durac, duur, total",
        rather_not="charg, lade",
        holds=_is_clock,
        is_needed=False,
    ),
    WantedColumn(
        name="end_clock",
        about="the time of day at which a car was unplugged",
        words=f"{LEAVES}; {ENDS}; until, =to, =bis, =tot, hasta, =do, =til",
        never=f"{NO_CLOCK}, {STARTS}, total",
        rather_not="charg",
        holds=_is_clock,
        is_needed=False,
    ),
)
"""The columns with the time of day, if the date columns contain only dates."""
