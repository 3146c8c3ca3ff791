@echo off
rem Installs, runs and tests this project on Windows. `.\run.cmd help` lists the commands.
setlocal
set "program=steadfast"
call steadfast project --help >nul 2>&1
if errorlevel 1 set "program=%~dp0.steadfast\steadfast.exe"
if not "%program%"=="steadfast" if not exist "%program%" (
    echo run: the command steadfast is not on the PATH; install Steadfast first 1>&2
    if "%~1"=="replay" exit /b 2
    exit /b 1
)
"%program%" project --script "%~f0" @PROJECT_FLAGS@ -- %*
exit /b %errorlevel%
